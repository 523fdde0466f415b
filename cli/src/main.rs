//! The program `tributary`. All that it does is in the library beside it.

use tributary_global_allocator as _;

fn main() -> std::process::ExitCode {
    tributary_cli::main()
}

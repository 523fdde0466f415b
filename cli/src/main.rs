//! The program `tributary`. All that it does is in the library beside it.

use tributary_allocator::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn main() -> std::process::ExitCode {
    tributary_cli::main()
}

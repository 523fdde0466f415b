//! Fetches the programs that were written for the SDKs of the releases. `examples/` includes them.

use std::path::PathBuf;
use std::{env, fs, io};

const RELEASES: [&str; 2] = ["aee4b8e", "411897f"];
/// From this folder, in which cargo runs the script.
const FOLDER: &str = "../../shared/releases";
/// Stands in for a program that is missing.
const MISSING: &str = r#"fn main() -> Result<(), &'static str> {
    Err("there was no ../shared/releases when this was compiled: run `cargo xtask check`")
}"#;

fn main() -> io::Result<()> {
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    for release in RELEASES {
        let path = format!("{FOLDER}/{release}-program.rs");
        let program = match fs::read_to_string(&path) {
            Ok(program) => {
                println!("cargo::rerun-if-changed={path}");
                // An included file may not document its module.
                program.replace("//!", "// ")
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                // Cargo takes a missing file for a changed one, and would build all tests anew each
                // time. So `cargo xtask check` tells when the releases have appeared.
                println!("cargo::rerun-if-env-changed=TRIBUTARY_HAS_RELEASES");
                MISSING.to_owned()
            }
            Err(error) => return Err(error),
        };
        fs::write(out.join(format!("{release}.rs")), program)?;
    }
    Ok(())
}

//! Finds hot functions that the unoptimized command line has compiled. That happens without any
//! warning, when only `async`, generic and `#[inline]` functions lie between it and them.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::command;

/// The paths of these modules' functions begin like this. They run for each payment.
const HOT: [&str; 12] = [
    "tributary_gateway::features::exchange::routes::",
    "tributary_gateway::features::iso20022::arrivals::",
    "tributary_gateway::routes::holds::",
    "tributary_gateway::routes::payments::",
    "tributary_gateway::routes::refunds::",
    "tributary_gateway::routes::splits::",
    "tributary_gateway::webhooks::deliver::",
    "tributary_host::server::",
    "tributary_loadtest::sender::",
    "tributary_relay::channel_relay::",
    "tributary_router::frontend::",
    "tributary_transport::server_connection::",
];

/// `release` is the folder of the built programs.
pub fn check(release: &Path) -> Result<()> {
    let files = fs::read_dir(release.join("deps"))?.collect::<Result<Vec<_>, _>>()?;
    let libraries = files.iter().filter(|it| {
        let name = it.file_name().to_string_lossy().into_owned();
        name.starts_with("libtributary_cli-") && name.ends_with(".rlib")
    });
    let newest = libraries.max_by_key(|it| it.metadata().and_then(|it| it.modified()).ok());
    let library = newest.context("the command line's library is not built")?.path();
    judge(&functions(&release.join("tributary"))?, &functions(&library)?)
}

fn functions(file: &Path) -> Result<String> {
    let options = ["--demangle", "--defined-only", "--quiet"];
    command::read(command::program("nm").args(options).arg(file))
}

fn judge(of_program: &str, of_command_line: &str) -> Result<()> {
    for path in HOT {
        ensure!(of_program.contains(path), "the program has no function {path}…: correct the list");
        let begin = format!(" {path}");
        let found = of_command_line.lines().find(|it| it.contains(&begin));
        ensure!(
            found.is_none(),
            "the command line compiles a hot function: see docs/internals/profiling.md#builds: {}",
            found.unwrap_or_default()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hot_function_or_a_renamed_module_is_found() {
        let all = HOT.map(|path| format!("0 t {path}run\n")).concat();
        assert!(
            judge(&all, "0 t core::ptr::drop_in_place<tributary_host::server::Server>").is_ok()
        );
        assert!(judge(&all, "0 t tributary_host::server::answer::{{closure}}").is_err());
        assert!(judge(&all.replace("frontend", "other"), "").is_err());
    }
}

//! Finds hot functions that the unoptimized command line or dashboard has compiled. That happens without any
//! warning, when only `async`, generic and `#[inline]` functions lie between them.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::command;

/// Functions whose paths begin like this run for each payment.
const HOT: [&str; 16] = [
    "tributary_gateway::features::exchange::routes::quotes::create_quote::",
    "tributary_gateway::features::iso20022::arrivals::",
    "tributary_gateway::routes::batches::",
    "tributary_gateway::routes::holds::capture_hold::",
    "tributary_gateway::routes::payments::",
    "tributary_gateway::routes::refunds::create_refund::",
    "tributary_gateway::routes::splits::create_split::",
    "tributary_gateway::routes::transactions::create_transaction::",
    "tributary_gateway::server::connection::",
    "tributary_gateway::webhooks::deliver::",
    "tributary_host::server::",
    "tributary_loadtest::drive::drive::",
    "tributary_loadtest::sender::",
    "tributary_relay::channel_relay::",
    "tributary_router::frontend::",
    "tributary_transport::server_connection::",
];

/// `release` is the folder of the built programs.
pub fn check(release: &Path) -> Result<()> {
    let of_program = functions(&release.join("tributary"))?;
    let files = fs::read_dir(release.join("deps"))?.collect::<Result<Vec<_>, _>>()?;
    for start in ["libtributary_cli-", "libtributary_pages-"] {
        let libraries = files.iter().filter(|it| {
            let name = it.file_name().to_string_lossy().into_owned();
            name.starts_with(start) && name.ends_with(".rlib")
        });
        let newest = libraries.max_by_key(|it| it.metadata().and_then(|it| it.modified()).ok());
        let library = newest.with_context(|| format!("no library {start}* is built"))?.path();
        judge(&of_program, &functions(&library)?).context(library.display().to_string())?;
    }
    Ok(())
}

fn functions(file: &Path) -> Result<String> {
    let options = ["--demangle", "--defined-only", "--quiet"];
    command::read(command::program("nm").args(options).arg(file))
}

fn judge(of_program: &str, of_library: &str) -> Result<()> {
    for path in HOT {
        ensure!(of_program.contains(path), "the program has no function {path}…: correct the list");
        let [function, method] = [format!(" {path}"), format!(" <{path}")];
        let found = of_library.lines().find(|it| it.contains(&function) || it.contains(&method));
        ensure!(
            found.is_none(),
            "a hot function is compiled unoptimized: see docs/internals/profiling.md#builds: {}",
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
        assert!(judge(&all, "0 t <tributary_host::server::Server as Handler>::request").is_err());
        assert!(judge(&all.replace("frontend", "other"), "").is_err());
    }
}

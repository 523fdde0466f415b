//! `cargo xtask sdks`: checks the Python and TypeScript SDKs and the examples in `sdk/`.
//!
//! All work is done on a temporary copy. The tests use the installed packages and a real cluster.
//! Only `--write` changes the checkout.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result};

use crate::cluster::{Cluster, Gateway};
use crate::command::{self, program, run};
use crate::needs;
use crate::scripts::{self, NPM_OPTIONS};
use crate::tally::{Runner, Tally};

const GENERATED: [&str; 4] = [
    "python/tributary_api/aio.py",
    "python/tributary_api/models.py",
    "typescript/src/models.ts",
    "typescript/dist",
];

#[derive(clap::Args)]
pub struct Options {
    /// Write the generated files, instead of comparing them
    #[arg(long)]
    write: bool,
    /// Test with this `tributary`, instead of building it
    #[arg(long)]
    program: Option<PathBuf>,
}

pub fn run_task(options: &Options) -> Result<()> {
    needs::provide("sdks")?;
    let tributary = scripts::program_or_built(options.program.as_deref())?;
    check(&tributary, options.write, &mut Tally::default())
}

/// Outdated files and lints do not keep the tests from running.
pub fn check(tributary: &Path, write: bool, tally: &mut Tally) -> Result<()> {
    let scratch = Scratch::new(needs::scripts_dir()?)?;
    let generated = scratch.generate(write);
    let tested = scratch
        .install()
        .and_then(|()| command::all([scratch.lint(), test(&scratch, tributary, tally)]));
    command::all([generated, tested])
}

fn test(scratch: &Scratch, tributary: &Path, tally: &mut Tally) -> Result<()> {
    let mut cluster = Cluster::up(tributary, &scratch.folder.join("cluster"))?;
    for asset in ["CHF --agent 1", "NOK --agent 1", "SEK --issuer 1 --supply 10.00"] {
        command::read(&mut cluster.command(&[], &format!("assets add {asset}")))?;
    }
    cluster.start_dealer()?;
    let Gateway { url, key, .. } = cluster.start_gateway(&[], &["--payee-checks"])?;
    let mut test = |runner, command: &mut Command| {
        command.env("SHARED_DATA", command::root().join("../shared/data"));
        tally
            .run(runner, command.env("API", &url).env("API_KEY", &key).env("no_proxy", "127.0.0.1"))
    };
    let node = ["--test-reporter=tap", "tests/out/sdk.test.mjs"];
    let typescript = run(scratch.node_tool("tsc").args(["--project", "tests"]))
        .and_then(|()| test(Runner::Node, scratch.command("node").args(node)));
    let discover = ["discover", "--verbose", "--start-directory", "tests"];
    command::all([typescript, test(Runner::Unittest, scratch.python("unittest").args(discover))])
}

/// A temporary folder with a copy of `sdk/`. It is removed when dropped.
struct Scratch {
    folder: PathBuf,
    tools: PathBuf,
}

impl Scratch {
    fn new(tools: PathBuf) -> Result<Self> {
        let folder = env::temp_dir().join(format!("tributary-sdks-{}", std::process::id()));
        fs::create_dir(&folder).with_context(|| format!("creating {}", folder.display()))?;
        let scratch = Self { folder, tools };
        run(program("cp").args(["-R", "sdk"]).arg(&scratch.folder))?;
        let modules = |folder: &Path| folder.join("node_modules");
        std::os::unix::fs::symlink(modules(&scratch.tools), modules(&scratch.folder))?;
        Ok(scratch)
    }

    fn generate(&self, write: bool) -> Result<()> {
        let (root, copy) = (command::root(), self.folder.join("sdk"));
        run(self.python("generate").arg(root.join("gateway/openapi.json")))?;
        run(self.command("rm").args(["-rf", "typescript/dist"]))?;
        run(self.node_tool("tsc").args(["--project", "typescript"]))?;
        for path in GENERATED {
            let (committed, new) = (root.join("sdk").join(path), copy.join(path));
            if write {
                run(program("rm").arg("-rf").arg(&committed))?;
                run(program("cp").arg("-R").args([&new, &committed]))?;
            }
            run(program("diff").arg("-ru").args([&committed, &new])).with_context(|| {
                format!("sdk/{path} is outdated: run `cargo xtask sdks --write`")
            })?;
        }
        Ok(())
    }

    fn install(&self) -> Result<()> {
        let pip = ["install", "--quiet", "--no-index", "--no-build-isolation", "./python"];
        run(self.python("pip").args(pip).arg("--target").arg(self.folder.join("site")))?;
        let archive =
            command::read(self.command("npm").args(["pack", "--silent", "./typescript"]))?;
        run(self.command("npm").arg("install").args(NPM_OPTIONS).args([
            "--offline",
            "--prefix=.",
            archive.trim(),
        ]))
    }

    fn lint(&self) -> Result<()> {
        let sources = ["python/tributary_api", "generate.py", "examples", "tests"];
        command::all([
            run(self.python("ruff").arg("check")),
            run(self.python("ruff").args(["format", "--diff"])),
            run(self.python("mypy").arg("--strict").args(sources)),
            run(self.node_tool("eslint").arg("--max-warnings=0")),
        ])
    }

    fn command(&self, name: impl AsRef<Path>) -> Command {
        let mut command = program(name.as_ref());
        command.current_dir(self.folder.join("sdk")).env("PYTHONPATH", self.folder.join("site"));
        command.env("PIP_ROOT_USER_ACTION", "ignore").env("npm_config_update_notifier", "false");
        command
    }

    fn python(&self, module: &str) -> Command {
        let mut command = self.command(self.tools.join("venv/bin/python"));
        command.args(["-m", module]);
        command
    }

    fn node_tool(&self, name: &str) -> Command {
        self.command(self.tools.join("node_modules/.bin").join(name))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.folder) {
            eprintln!("cannot remove {}: {error}", self.folder.display());
        }
    }
}

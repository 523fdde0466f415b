//! Runs a service's program with a bad configuration. It must report the error in one sentence on
//! standard error, exit with a non-zero status, and touch no data. The tests of each program
//! include this file.

use std::path::Path;
use std::process::Command;

/// A program, and a configuration that is valid except for the files that it names.
pub struct Program {
    pub name: &'static str,
    pub path: &'static str,
    pub config: &'static str,
}

impl Program {
    /// Checks that the program refuses `config` with one sentence that contains `expected`.
    pub fn check(&self, config: &str, flags: &[&str], expected: &str) {
        let dir = tempfile::tempdir().unwrap();
        for name in ["ca.pem", "certificate.pem", "key.pem", "genesis.json"] {
            std::fs::write(dir.path().join(name), "{}").unwrap();
        }
        std::fs::write(dir.path().join("config.toml"), config).unwrap();
        let (code, text) = self.run(dir.path(), flags);
        assert_eq!(code, Some(1), "{text}");
        assert!(text.contains(" ERROR ") && !text.contains('\n'), "{text}");
        let error = tributary_service::args::fatal_error_in(&text, self.name);
        assert!(error.is_some_and(|it| it.contains(expected)), "{text}");
        assert!(!dir.path().join("data").exists());
    }

    /// Checks errors that all programs have in common.
    pub fn check_common(&self) {
        let config = self.config;
        self.check(&format!("keyy = 1\n{config}"), &[], "config.toml: keyy: unknown field");
        self.check(&config.replace("name =", "# name ="), &[], "missing field `name`");
        self.check(&config.replace("\"key.pem\"", "\"none.pem\""), &[], "none.pem is not a file");
        self.check(config, &["--set", "nonsense"], "a setting is given as key=value");
        self.check(config, &[], "genesis.json: missing field `cluster`");
        self.check(config, &["--check"], "genesis.json: missing field `cluster`");
        self.check("name =", &[], "config.toml is not TOML");
    }

    pub fn check_missing_file(&self) {
        let dir = tempfile::tempdir().unwrap();
        let (code, text) = self.run(dir.path(), &[]);
        assert_eq!(code, Some(1));
        assert!(text.contains("config.toml: No such file"), "{text}");
    }

    pub fn check_usage(&self) {
        let output = Command::new(self.path).output().unwrap();
        assert_eq!(output.status.code(), Some(2));
    }

    /// Exit status and standard error.
    fn run(&self, dir: &Path, flags: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(self.path);
        // No filter may hide why a process ends.
        command.env("RUST_LOG", "off");
        let output =
            command.arg("--config").arg(dir.join("config.toml")).args(flags).output().unwrap();
        assert!(output.stdout.is_empty());
        let text = String::from_utf8(output.stderr).unwrap();
        (output.status.code(), text.trim_end().to_owned())
    }
}

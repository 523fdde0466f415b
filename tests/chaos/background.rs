//! A command of `tributary` that runs beside the cluster. The nemesis does not kill it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail};

/// It is killed when dropped.
pub struct Background {
    command: Command,
    child: Child,
    log: PathBuf,
    /// The bytes that earlier processes have written to the log.
    logged_before: usize,
}

impl Background {
    /// All that the command prints goes into the file `log`.
    pub fn start(mut command: Command, log: &Path) -> Result<Self> {
        let file = File::create(log).with_context(|| log.display().to_string())?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Self { command, child, log: log.to_owned(), logged_before: 0 })
    }

    /// Kills the process if it still runs, and starts another, which continues the log.
    pub fn restart(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        self.logged_before = usize::try_from(fs::metadata(&self.log)?.len())?;
        self.child = self.command.spawn()?;
        Ok(())
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Whether the newest process has printed this text.
    pub fn has_said(&self, text: &str) -> Result<bool> {
        Ok(String::from_utf8_lossy(&fs::read(&self.log)?[self.logged_before..]).contains(text))
    }

    /// Like [`Self::check`], but starts it again if it has exited with 1 before it said `ready`.
    pub fn retry_start(&mut self, ready: &str) -> Result<()> {
        match self.child.try_wait()? {
            Some(status) if status.code() == Some(1) && !self.has_said(ready)? => self.restart(),
            Some(_) => self.check(),
            None => Ok(()),
        }
    }

    /// Fails if it has ended by itself.
    pub fn check(&mut self) -> Result<()> {
        match self.child.try_wait()? {
            Some(status) => bail!("the process of {} has ended: {status}", self.log.display()),
            None => Ok(()),
        }
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("the process of {} does not end: {error}", self.log.display());
        }
    }
}

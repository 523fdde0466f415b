//! Issues certificates during the faults, uses them and revokes them. Once the command has succeeded,
//! a certificate must be refused for good: on the connection that it had, and on new ones.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rand::RngExt as _;
use tokio::runtime::Handle;
use tributary_client::{AccountId, Client, ConnectError};

use crate::commands::{Commands, Kills};
use crate::history::{Probe, Reply, Right};
use crate::holders;
use crate::rights::{DEADLINE, INTERVAL, found, read_merchant};

/// Pause between two revocations, in milliseconds.
const QUIET_MS: Range<u64> = 5_000..30_000;
/// A cluster keeps 4,096 revocations.
const REVOKED_MAX: usize = 1_000;
/// Longer than any fault lasts.
const WITHIN: Duration = Duration::from_secs(300);

pub struct Revocations<'a> {
    pub commands: Commands<'a>,
    pub runtime: Handle,
    /// Every certificate reads this merchant.
    pub merchant: AccountId,
    /// How long the faults last.
    pub length: Duration,
}

impl Revocations<'_> {
    /// Works until the clients stop, and finishes its last revocation. Returns how many there were.
    pub fn run(mut self) -> Result<usize> {
        let (log, mut revoked) = (self.commands.log, Vec::new());
        loop {
            let (folder, client) = self.issue(revoked.len())?;
            // The command needs every node, and a wrong clock can keep one away until the faults end.
            let line = format!("certificates revoke {}/certificate.pem", name(revoked.len()));
            self.commands.repeat(&line, &Kills::SOME, Instant::now() + self.length + WITHIN)?;
            log.note("done", &line);
            self.probe(&folder, Some(&client.with_deadline(WITHIN)), Right::Revoked)?;
            revoked.push(folder);
            let quiet = Duration::from_millis(self.commands.random.random_range(QUIET_MS));
            let next = Instant::now() + quiet;
            while Instant::now() < next || revoked.len() == REVOKED_MAX {
                if log.is_over() {
                    return Ok(revoked.len());
                }
                let any = self.commands.random.random_range(0..revoked.len());
                self.probe(&revoked[any], None, Right::Revoked)?;
                std::thread::sleep(INTERVAL * 3);
            }
        }
    }

    /// Front-ends and merchants take turns. The new certificate has read once.
    fn issue(&self, number: usize) -> Result<(PathBuf, Client)> {
        let (name, merchant) = (name(number), self.merchant);
        let holder = match number % 2 {
            0 => format!("front-end {name} --institution {}", merchant.institution()),
            _ => format!("merchant {merchant} --name {name}"),
        };
        let folder = holders::issue(self.commands.cluster, &holder, &name)?;
        let mut config = holders::config(&folder)?;
        config.deadline = WITHIN;
        let client = self.runtime.block_on(Client::connect(config))?;
        let reply = self.probe(&folder, Some(&client), Right::OwnRead)?;
        ensure!(reply == Reply::Answered, "{name} cannot read before it is revoked: {reply:?}");
        Ok((folder, client))
    }

    /// Without a client, it connects anew.
    fn probe(&self, folder: &Path, client: Option<&Client>, right: Right) -> Result<Reply> {
        let (mut config, invoked) = (holders::config(folder)?, self.commands.log.now());
        config.deadline = DEADLINE;
        let reply = self.runtime.block_on(async {
            let connected = match client {
                Some(client) => Ok(client.clone()),
                None => Client::connect(config).await,
            };
            match connected {
                Ok(client) => read_merchant(&client, self.merchant).await,
                Err(ConnectError::Ask(error)) => found::<()>(Err(error)),
                Err(error) => Reply::Unanswered(error.to_string()),
            }
        });
        let what = format!("the certificate in {}", folder.display());
        self.commands.log.history().probes.push(Probe {
            what,
            right,
            invoked,
            reply: reply.clone(),
        });
        Ok(reply)
    }
}

fn name(number: usize) -> String {
    format!("stolen-{number}")
}

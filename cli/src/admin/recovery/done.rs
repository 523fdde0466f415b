//! `recovery done`: checks what a program can check of a task, and takes a person's word for the rest.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use tributary_client::Client;
use tributary_reports::withdrawals::{WithdrawalFilter, WithdrawalState, Withdrawals};

use super::record::{self, Record, Stage};
use super::tasks::Task;
use super::{barrier, machine};
use crate::admin::status::look_at_processes;
use crate::cluster::layout::Layout;
use crate::directory::switch_units;
use crate::exit::tell;
use crate::features::charter::anchor;

const PAGE_ROWS: usize = 200;
/// Most `rebook` lines that one refusal prints.
const LINES_MAX: usize = 20;

pub async fn run(layout: &Layout, tasks: &[Task], anyway: bool) -> Result<()> {
    let read = || Record::of(layout)?.context("no restore is recorded here (see --cluster)");
    // A wrong directory gets no lock file.
    read()?;
    let (_lock, mut record) = (record::lock(layout)?, read()?);
    ensure!(record.stage == Stage::Finished, "repeat `tributary recovery start` first");
    let wanted: Vec<_> = record.open.iter().copied().filter(|it| tasks.contains(it)).collect();
    for task in wanted {
        if let Err(error) = check(layout.root(), &record, task).await {
            ensure!(anyway, "{task} is not done: {error:#}. --anyway skips this check");
            tell(&format!("warning: {task}: {error:#}"));
        }
        let unit = match task {
            Task::Traffic if record.holds_units => machine::gateway_unit(layout),
            Task::Backup if record.holds_units => machine::backup_unit(layout),
            _ => None,
        };
        switch_units("enable", unit.as_slice())?;
        record.open.remove(&task);
        record.inherited.remove(&task);
        record.save(layout)?;
        tell(&format!("Done: {task}."));
    }
    record.tell_open();
    Ok(())
}

async fn check(root: &Path, record: &Record, task: Task) -> Result<()> {
    match task {
        Task::Database | Task::Security | Task::Orders | Task::Payments | Task::Notices => {}
        Task::Anchor => {
            let old = record.roots.as_ref().and_then(|it| it.anchor.clone());
            let is_new = anchor::read(root)?.is_some_and(|it| Some(it.to_string()) != old);
            ensure!(is_new, "this machine lacks the new anchor: see `tributary charter anchor`");
        }
        Task::Wires => {
            let client = connect(root, record).await?;
            for scheme in client.clearing().schemes().await? {
                let waits = scheme.backing.agent() == Some(client.institution())
                    && client.clearing().awaited_wires(&scheme).await?.is_some();
                ensure!(!waits, "{} waits for `tributary clearing resume`", scheme.asset.code);
            }
        }
        Task::Withdrawals => {
            ensure!(!record.open.contains(&Task::Database), "first finish database");
            check_withdrawals(root, &connect(root, record).await?).await?;
        }
        Task::Traffic => {
            let earlier: Vec<_> = record.open.range(..task).map(Task::to_string).collect();
            ensure!(earlier.is_empty(), "first finish {}", earlier.join(", "));
            connect(root, record).await?;
        }
        Task::Backup => {
            let all = barrier::seen(&look_at_processes(root).await?, &record.id());
            let late = all.into_iter().filter(|it| it.is_node && !it.is_restored);
            let late: Vec<_> = late.map(|it| it.name).collect();
            ensure!(late.is_empty(), "these nodes do not report the restore: {}", late.join(", "));
        }
    }
    Ok(())
}

/// A router of the lost history would report that nothing is missing.
async fn connect(root: &Path, record: &Record) -> Result<Client> {
    let client = crate::connect::connect(root).await?;
    let proof = client.prove_epochs().await?;
    let epochs = proof.map(|it| it.verify(client.genesis())).transpose()?.unwrap_or_default();
    ensure!(
        epochs.awaited.is_none() && epochs.last_restore() == Some(&record.restore),
        "the cluster does not run from backup {} yet: see `tributary status`",
        record.id()
    );
    Ok(client)
}

async fn check_withdrawals(root: &Path, client: &Client) -> Result<()> {
    let database = &crate::database::open(root)?;
    if database.is_absent() {
        tell("This machine has no database, so no withdrawal was checked.");
        return Ok(());
    }
    let mut filter = WithdrawalFilter {
        account: None,
        state: None,
        only_lost: true,
        only_owed: false,
        from: None,
        before: None,
        after: None,
        limit: PAGE_ROWS,
    };
    let (all, mut due, mut unsent) = (Withdrawals { client, database }, 0, 0_usize);
    loop {
        let page = all.list(filter).await?;
        for it in page.withdrawals {
            if it.state == WithdrawalState::Requested && it.payment.is_none() && !it.is_recovered {
                unsent += 1;
                continue;
            }
            due += 1;
            if due <= LINES_MAX {
                tell(&format!("tributary withdrawals rebook {}", it.id));
            }
        }
        filter.after = page.next;
        if filter.after.is_none() {
            break;
        }
    }
    if unsent > 0 {
        tell(&format!("Lost, but never sent: {unsent}. See `tributary withdrawals list --lost`."));
    }
    ensure!(due == 0, "{due} must be rebooked. Run the lines above, and repeat this command");
    Ok(())
}

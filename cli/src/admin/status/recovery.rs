//! Repeats what is left to do after a restore. It asks no process, so it works while all are down.

use tributary_reports::status::findings::Finding;

use crate::admin::recovery::record::{Record, Stage};
use crate::admin::recovery::tasks::Task;
use crate::cluster::layout::Layout;

/// Tasks are warnings, so they change no exit code. They have no command: nobody may finish one by
/// pasting a cure.
pub fn amend(layout: &Layout, findings: &mut Vec<Finding>) {
    let record = match Record::of(layout) {
        Ok(Some(record)) => record,
        Ok(None) => return,
        Err(error) => {
            let text =
                format!("{error:#}. Delete the file if all tasks after the restore are done.");
            findings.push(Finding::warning("recovery record", text));
            return;
        }
    };
    let is_finished = record.stage == Stage::Finished;
    // These findings would say to start what is stopped on purpose.
    for (task, subject) in [(Task::Traffic, "state gateway"), (Task::Backup, "backup ")] {
        if record.holds_units && (!is_finished || record.open.contains(&task)) {
            findings.retain(|it| !it.subject.starts_with(subject));
        }
    }
    // A gateway that starts now could spend a lost withdrawal twice, whoever has stopped it.
    if record.open.contains(&Task::Traffic) {
        super::gateway::withhold_cures(findings);
    }
    if !is_finished {
        let text = format!(
            "this machine's recovery is not finished: repeat `tributary recovery start` with --id \
             {}, or see docs/operate/disaster-recovery.md#if-it-fails.",
            record.id()
        );
        findings.push(Finding::error("recovery", text));
    }
    findings.extend(record.open.iter().map(|task| {
        let (since, what) = (record.since_for(*task), task.text());
        let text =
            format!("after the restore to {since}, {what} Then: `tributary recovery done {task}`.");
        Finding::warning(format!("recovery {task}"), text)
    }));
}

//! What people must do after a restore. Each machine has its own list: an institution answers for itself.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use tributary_client::ClientConfig;
use tributary_database::Database;
use tributary_host::backup::Roots;
use tributary_transport::Role;

use super::machine::{backup_unit, gateway_unit};
use crate::cluster::layout::Layout;
use crate::directory::Kind;
use crate::exit::tell;

/// In the order of the work.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum,
)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    Database,
    Security,
    Anchor,
    Orders,
    Wires,
    Payments,
    Withdrawals,
    Traffic,
    Notices,
    Backup,
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

impl Task {
    pub fn text(self) -> String {
        let what = match self {
            Self::Database => {
                "if the database was lost, restore it, repeat its later revocations and erasures, \
                 and mark the withdrawals that the bank has paid"
            }
            Self::Security => "repeat certificate revocations, key changes and proposals",
            Self::Anchor => "agree on the new anchor, and set it with `tributary charter anchor`",
            Self::Orders => "have legal orders, freezes and policies submitted again",
            Self::Wires => {
                "repeat lost voids. The settlement agent then enters the lost wires, and resumes \
                 clearing"
            }
            Self::Payments => "compare your records with the ledger, and resubmit what is missing",
            Self::Withdrawals => {
                "rebook the withdrawals that the bank has paid, or their money can be spent twice"
            }
            Self::Traffic => "keep customers and the bank job out until the earlier tasks are done",
            Self::Notices => {
                "tell merchants and event consumers, and send verifiers the file of `tributary \
                 proofs epochs --record`"
            }
            Self::Backup => "restart the backup once every machine is restored",
        };
        format!("{what} (docs/operate/disaster-recovery.md#{self}).")
    }
}

pub fn tell_all(tasks: &BTreeSet<Task>) {
    tasks.iter().for_each(|task| tell(&format!("  {task}: {}", task.text())));
}

pub fn of_machine(layout: &Layout, roots: &Roots, has_node: bool) -> BTreeSet<Task> {
    let is_other = || {
        let config = ClientConfig::load(&layout.client());
        config.is_ok_and(|it| !matches!(it.credentials.identity().role, Role::Institution(_)))
    };
    let is_front_end =
        layout.client().exists() && (Kind::of(layout.root()) != Kind::Client || !is_other());
    let mut open = of_roles(roots, is_front_end, has_node || backup_unit(layout).is_some());
    if gateway_unit(layout).is_some() {
        open.insert(Task::Traffic);
        // An SQLite file proves nothing, because a gateway creates one on an empty disk.
        let is_elsewhere = Database::of_directory(layout.root()).is_ok_and(|it| it.is_postgres());
        open.extend((!is_elsewhere).then_some(Task::Database));
    }
    open
}

pub fn of_roles(roots: &Roots, is_front_end: bool, needs_backup: bool) -> BTreeSet<Task> {
    let applies = |task: &Task| match task {
        Task::Database => false,
        Task::Anchor => roots.anchor.is_some(),
        Task::Wires => is_front_end && roots.has_wires,
        Task::Backup => needs_backup,
        _ => is_front_end,
    };
    <Task as clap::ValueEnum>::value_variants().iter().copied().filter(applies).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_gets_only_the_tasks_of_its_roles() {
        let plain = Roots { anchor: None, topology: None, has_wires: false };
        let consortium = Roots { anchor: Some(String::new()), topology: None, has_wires: true };
        assert_eq!(Vec::from_iter(of_roles(&plain, false, true)), [Task::Backup]);
        assert_eq!(Vec::from_iter(of_roles(&consortium, false, false)), [Task::Anchor]);
        let further = &of_roles(&consortium, true, true) - &of_roles(&plain, true, true);
        assert_eq!(Vec::from_iter(further), [Task::Anchor, Task::Wires]);
    }

    #[test]
    fn an_empty_sqlite_file_hides_no_lost_database() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("database")).unwrap();
        for file in ["gateway.toml", "database/tributary.sqlite"] {
            std::fs::write(root.path().join(file), "").unwrap();
        }
        let roots = Roots { anchor: None, topology: None, has_wires: false };
        assert!(of_machine(&Layout::new(root.path()), &roots, false).contains(&Task::Database));
    }

    #[test]
    fn each_task_has_its_heading_in_the_manual() {
        let page = include_str!("../../../../docs/operate/disaster-recovery.md");
        for task in <Task as clap::ValueEnum>::value_variants() {
            assert!(page.contains(&format!("\n### {task:?}\n")), "{task}");
        }
    }
}

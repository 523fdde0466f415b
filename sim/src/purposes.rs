//! Checks what users rely on, whatever the rules say. The model copies the rules, so it shares their
//! dead ends.
//!
//! These checkers act as users on a copy of a run's last state. They judge only outcomes and balances,
//! and use neither the model nor the ledger's rulings. Each one finds a fault of release 0.3, or guards
//! something that came later.

pub mod backups;
pub mod barriers;
pub mod escrow;
pub mod exits;
pub mod orders;
pub mod refusals;
mod requests;
mod sandbox;
mod verbs;

use tributary_ledger::InlineVerifier;

pub use self::sandbox::Sandbox;
use crate::check::Violation;
use crate::context::Context;
use crate::runtime::prng::Prng;

type Checked<T = ()> = Result<T, String>;
/// It gets a prepared sandbox of its own, and the amount of its payments.
pub type Checker = fn(&mut Sandbox, u128) -> Result<(), String>;

const CHECKERS: [(&str, Checker); 9] = [
    ("purposes: exits", exits::check),
    ("purposes: refusals", refusals::cost_nothing),
    ("purposes: shards", refusals::ignore_shards),
    ("purposes: embargo", barriers::embargo),
    ("purposes: blocked", barriers::blocked),
    ("purposes: whole", orders::whole),
    ("purposes: reversed once", orders::reversed_once),
    ("purposes: credit", orders::credit),
    ("purposes: escrow", escrow::check),
];
const BACKUPS: &str = "purposes: backups";
/// Times the run's calm.
const BACKUP_EVERY_US: u64 = 5_000_000;

impl Context {
    /// Runs when the cluster has recovered.
    pub(crate) fn check_purposes(&mut self) -> Result<(), Violation> {
        if !self.scenario.passes_third_release() {
            return Ok(());
        }
        let of = |checker: &'static str| move |text: String| Violation { checker, text };
        let (genesis, ledgers) = (&self.cluster.genesis, self.checks.predicted.ledgers());
        backups::restore(genesis, ledgers).map_err(of(BACKUPS))?;
        let mut prepared = Sandbox::new(genesis.clone(), ledgers.clone());
        prepared.prepare().map_err(of("purposes"))?;
        backups::replay(ledgers.clone(), &prepared, |ledger, header, body, root| {
            ledger.execute_recorded(header, body, root, &InlineVerifier)
        })
        .map_err(of(BACKUPS))?;
        let amount = Prng::new(self.scenario.seed).fork("purposes").between(10, 90).into();
        for (name, check) in CHECKERS {
            let mut own = prepared.clone();
            check(&mut own, amount)
                .and_then(|()| backups::validate(&own.ledgers))
                .map_err(of(name))?;
            self.checks.tally.count(name);
        }
        Ok(())
    }

    /// Runs during the faults too, so that some backups fall into moves and upgrades.
    pub(crate) fn check_backup_if_due(&mut self) {
        let ledgers = self.checks.predicted.ledgers();
        if self.scenario.passes_third_release()
            && self.now_us.is_multiple_of(BACKUP_EVERY_US * self.scenario.calm)
            && ledgers.values().all(|it| it.epochs().awaited.is_none())
        {
            let restored = backups::restore(&self.cluster.genesis, ledgers);
            self.checks.check(BACKUPS, restored);
            self.checks.tally.count(BACKUPS);
        }
    }
}

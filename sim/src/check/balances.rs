//! Only issuer and control accounts may be negative.

use tributary_ledger::Ledger;
use tributary_types::AccountId;

use crate::cluster::Cluster;
use crate::workload::every_user;

#[derive(Debug)]
pub struct Balances {
    users: Vec<AccountId>,
}

impl Balances {
    /// Checks every user that may be opened in a run.
    pub fn new(cluster: &Cluster) -> Self {
        let users = every_user(&cluster.genesis.routes).into_iter().map(|(_, account)| account);
        Self { users: users.collect() }
    }

    /// Checks the newest state of a chain. Totals of proxies and merchants are unsigned; the ledger
    /// itself checks that they do not overflow.
    pub fn state(&self, ledger: &Ledger) -> Result<(), String> {
        let chain = ledger.chain();
        for user in &self.users {
            let Some(account) = ledger.account(user) else { continue };
            if account.balance.is_negative() || account.credits < account.debits {
                return Err(format!("chain {chain} account {user}: {}", account.balance));
            }
        }
        Ok(())
    }
}

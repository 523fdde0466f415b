//! The route table of a router, and how the router follows changes, as the real one does. It starts
//! with a configured table, requests a proved one from the HF chain, and requests it again when a
//! chain mentions a newer version. It rejects a table that is older or not proved.

use tributary_ledger::{RoutesError, RoutesProof};
use tributary_routing::RouteTable;

use crate::context::Context;
use crate::faults::liars;

#[derive(Debug)]
pub struct Routes {
    held: RouteTable,
    is_proved: bool,
    /// Highest version that a chain mentioned.
    wanted: u64,
}

impl Routes {
    /// The first table of a router: the one of the genesis, which is not proved yet, or an older
    /// proved one.
    #[must_use]
    pub fn new(router: u16, context: &Context) -> Self {
        let (held, is_genesis) = liars::routers::first_table(router, context);
        Self { wanted: held.version(), held, is_proved: !is_genesis }
    }

    #[must_use]
    pub const fn table(&self) -> &RouteTable {
        &self.held
    }

    /// A chain uses this version.
    pub fn want(&mut self, version: u64) {
        self.wanted = self.wanted.max(version);
    }

    /// Whether a newer or a proved table is needed.
    #[must_use]
    pub const fn wants(&self) -> bool {
        !self.is_proved || self.wanted > self.held.version()
    }

    /// Uses a table from now on if it is proved and not older. It is a violation if the HF chain never
    /// had that table.
    pub fn offer(&mut self, proof: &RoutesProof, context: &mut Context) {
        let genesis = &context.cluster.genesis;
        let (what, table) = match proof.verify_after(genesis, &self.held) {
            Ok(table) => ("routes proved", Some(table)),
            Err(RoutesError::Proof(_)) => ("routes refused: not proved", None),
            Err(RoutesError::Stale { .. }) => ("routes refused: stale", None),
            Err(RoutesError::Forged(_)) => ("routes refused: forged", None),
            Err(_) => ("routes refused: another reason", None),
        };
        let Some(table) = table else { return context.trace.count(what) };
        if context.growth.proved_routes.get(&table.version()) != Some(table) {
            let version = table.version();
            let text = format!("a router accepted a false table of version {version}");
            return context.checks.violate("proofs", text);
        }
        (self.held, self.is_proved) = (table.clone(), true);
        self.wanted = self.held.version();
        context.trace.count(what);
    }
}

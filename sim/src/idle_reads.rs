//! Reads that an idle chain must answer: whether its block time has passed a given time, and a
//! state whose root is in its header.
//!
//! While there are faults, any answer will do. After the faults, the block time of every chain must
//! advance for such a read, even if no orders arrive.

use tributary_replica::Reply;
use tributary_types::TimeMs;

use crate::context::Context;
use crate::node::Node;
use crate::node::hosted::{Caller, HostedReplica, Purpose};
use crate::runtime::prng::Chance;

/// Share of leaders that are asked in each round while there are faults.
const ASKED: Chance = Chance::percent(10);
/// Share of these reads that want a state to prove.
const PROOFS: Chance = Chance::percent(50);
/// How far beyond the chain's time a read may ask, while there are faults.
const AHEAD_MS_MAX: u64 = 3_000;

impl Node {
    /// Sends a read to the leaders in this process, and to all its replicas that run BFT.
    pub fn read_idle_chains(&mut self, context: &mut Context) {
        if self.paused_until_us > context.now_us {
            return;
        }
        let place = self.place();
        for chain in self.chains() {
            if !context.healing && !context.process_prng.happens(ASKED) {
                continue;
            }
            let ahead_ms =
                if context.healing { 0 } else { context.process_prng.below(AHEAD_MS_MAX) };
            self.input(chain, context, |hosted, context| {
                let takes_reads = match hosted.replica.bft_status() {
                    Some(_) => !context.cluster.is_byzantine(chain, hosted.validator),
                    None => hosted.replica.is_leader(),
                };
                if !takes_reads {
                    return;
                }
                if context.process_prng.happens(PROOFS) {
                    let (call, purpose) = (context.next_call(), Purpose::Proof);
                    let request = hosted.open(Caller { place, call, purpose });
                    hosted.replica.handle_read_to_prove(request);
                } else {
                    let mut after = hosted.replica.ledger().header().time.plus_ms(ahead_ms);
                    // A lying proposer can keep block time ahead, so that no honest clock passes it.
                    if context.healing && context.plans.contains_key(&chain) {
                        after = after.min(context.true_time());
                    }
                    let (call, purpose) = (context.next_call(), Purpose::Later { after });
                    let request = hosted.open(Caller { place, call, purpose });
                    hosted.replica.handle_read_after(request, after);
                }
            });
        }
    }
}

impl HostedReplica {
    /// Handles the answer to a read that wanted a later block time.
    pub(crate) fn answered_later_read(&self, after: TimeMs, reply: &Reply, context: &mut Context) {
        let has_passed = self.replica.ledger().header().time > after;
        let what = match reply {
            Reply::ReadReady if has_passed => "later block time: reached",
            Reply::ReadReady => "later block time: not yet",
            _ => "later block time: no answer",
        };
        context.trace.count(what);
        if context.healing && matches!(reply, Reply::ReadReady) && has_passed {
            context.checks.time_advanced(self.chain);
        }
    }

    /// Handles the answer to a read that wanted a state to prove. The header must have a state
    /// root, unless the leader is about to hand over.
    pub(crate) fn answered_proof(&self, reply: &Reply, context: &mut Context) {
        let header = self.replica.ledger().header();
        let leads = self.replica.leader_hint() == Some(self.validator);
        match reply {
            Reply::ReadReady if header.has_state_root() => context.trace.count("proof: ready"),
            Reply::ReadReady if leads => {
                let height = header.height;
                let sentence =
                    format!("chain {} proves a state without a root at {height}", self.chain);
                context.checks.violate("proofs", sentence);
            }
            _ => context.trace.count("proof: nothing"),
        }
    }
}

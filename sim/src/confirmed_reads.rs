//! A reader that believes no single validator asks the BFT chains in turn for their list of channels.
//! [`ConfirmedRead`] decides. It may believe only what an honest validator has answered to this read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tributary_decisions::reads::confirmed_read::{ConfirmedRead, Step, Ticket};
use tributary_types::ChainId;
use tributary_wire::query::{self, AnswerValue, Query};
use tributary_wire::witness::Committee;

use crate::context::Context;
use crate::node::hosted::HostedReplica;
use crate::runtime::event::{Answer, Ask, Event};
use crate::runtime::trace::Place;

/// It shares the network of this front-end.
pub const READER: Place = Place::Client(0);
const ROUNDS_MAX: u32 = 6;

#[derive(Default)]
pub struct ConfirmedReader {
    open: Option<OpenRead>,
    turn: usize,
    /// The chains that have answered after the faults.
    answered: BTreeSet<ChainId>,
}

struct OpenRead {
    chain: ChainId,
    read: ConfirmedRead,
    calls: BTreeMap<u64, Ticket>,
    honest: Vec<query::Answer>,
}

impl ConfirmedReader {
    /// The chains that have confirmed no read since the end of the faults.
    pub fn awaited(&self, context: &Context) -> Vec<ChainId> {
        let chains = context.rosters.keys().copied();
        chains.filter(|it| context.checks.runs_bft(*it) && !self.answered.contains(it)).collect()
    }

    /// Begins a read, or the next round of the open one.
    pub fn tick(&mut self, context: &mut Context) {
        if self.open.is_none() {
            self.turn += 1;
            self.open = self.awaited(context).iter().cycle().nth(self.turn).map(|&chain| {
                let read = ConfirmedRead::new(context.cluster.hash, chain, Query::AllChannels);
                OpenRead { chain, read, calls: BTreeMap::new(), honest: Vec::new() }
            });
        }
        self.begin_round(context);
    }

    pub fn answer(&mut self, call: u64, answer: Answer, context: &mut Context) {
        let Some(open) = &mut self.open else { return };
        let Some(ticket) = open.calls.remove(&call) else { return };
        let reply = match answer {
            Answer::Read(answer) => Ok(*answer),
            Answer::Error(error) => Err(error),
            other => return context.checks.violate("replies", format!("a read gets {other:?}")),
        };
        if !context.cluster.is_byzantine(open.chain, ticket.validator) {
            open.honest.extend(reply.clone());
        }
        match open.read.handle_reply(ticket, reply) {
            Step::Wait => {}
            Step::NextRound { .. } => self.begin_round(context),
            Step::Done(Ok(answer)) if open.honest.contains(&answer) => {
                context.trace.count("bft: read confirmed");
                self.answered.extend(context.healing.then_some(open.chain));
                self.open = None;
            }
            Step::Done(believed) => {
                context
                    .checks
                    .violate("reads", format!("no honest validator has said {believed:?}"));
            }
        }
    }

    fn begin_round(&mut self, context: &mut Context) {
        self.open.take_if(|open| open.read.rounds() == ROUNDS_MAX);
        let Some(open) = &mut self.open else { return };
        let chain = open.chain;
        let Some(committee) = context.checks.ledger(chain).map(Committee::of) else { return };
        for (ticket, at) in open.read.begin_round(Arc::new(committee), None) {
            let (node, call) = (context.cluster.home(chain, ticket.validator), context.next_call());
            open.calls.insert(call, ticket);
            let ask = Ask::Witness { align_ms: at.align_ms };
            context.send(
                READER,
                Place::Node(node),
                Event::Call { node, from: READER, call, chain, ask },
            );
        }
    }
}

impl HostedReplica {
    /// The read has passed its barrier.
    pub(crate) fn align_read(&mut self, call: u64, align_ms: u16, context: &mut Context) {
        let (header, now_ms) = (self.replica.ledger().header(), context.now_us / 1_000);
        if let Some(call) = self.aligned_reads.push(call, align_ms, header, false, now_ms) {
            self.answer_read(call, context);
        }
    }

    pub(crate) fn answer_aligned_reads(&mut self, context: &mut Context) {
        for call in
            self.aligned_reads.take_due(self.replica.ledger().header(), context.now_us / 1_000)
        {
            context.trace.count("bft: read aligned");
            self.answer_read(call, context);
        }
    }

    fn answer_read(&self, call: u64, context: &mut Context) {
        let ledger = self.replica.ledger();
        let (header, value) = (ledger.header(), AnswerValue::Channels(ledger.channel_status()));
        let answer =
            query::Answer { chain: self.chain, height: header.height, time: header.time, value };
        self.answer((READER, call), Answer::Read(Box::new(answer)), context);
    }
}

//! Nodes that begin with the program of an earlier release, which decodes fewer versions of the rules.
//!
//! Before a node takes an upgrade or a ballot, it asks the chain's validators, as the real host does.
//! A replica that meets a block which it cannot decode fails the run.

use tributary_chain::{Action, Batch};
use tributary_decisions::known_rules::{check, must_ask};
use tributary_ledger::rules_version::{RULES_MAX, RULES_OF_SECOND_RELEASE, RULES_OF_THIRD_RELEASE};
use tributary_types::ChainId;
use tributary_types::codec::decode_exact;
use tributary_wire::node::NodeError;

use crate::context::Context;
use crate::node::Node;
use crate::runtime::event::{Answer, Ask};
use crate::runtime::prng::Prng;
use crate::runtime::trace::Place;
use crate::world::World;

pub(crate) struct Program {
    pub known_rules: u64,
    /// When the operator installs the newest program.
    replaced_at_us: u64,
}

impl Program {
    pub const NEWEST: Self = Self { known_rules: RULES_MAX, replaced_at_us: u64::MAX };
}

impl Node {
    fn upgrade_program(&mut self, context: &mut Context) {
        context.note(self.place(), 0, "program upgraded", [self.program.known_rules, 0]);
        self.program = Program::NEWEST;
        if self.runs() {
            self.crash(context);
        }
    }
}

impl World {
    /// Nodes that are made later have the newest program.
    pub(crate) fn install_old_programs(&mut self) {
        let run = &self.context.scenario;
        // These profiles promise that no process ends.
        if !run.passes_third_release() || matches!(&*run.profile.name, "none" | "links") {
            return;
        }
        // Release 0.2 freezes a channel on these features' messages, and the model knows no thawing.
        let has_features = run.charter || run.clearing || run.policies || run.exchanges;
        let oldest = match has_features || run.backup_at_ms.is_some() {
            true => RULES_OF_THIRD_RELEASE,
            false => RULES_OF_SECOND_RELEASE,
        };
        let mut prng = Prng::new(run.seed).fork("programs");
        for node in &mut self.nodes {
            let known_rules = prng.between(oldest.max(run.parameters.rules), RULES_MAX);
            if known_rules < RULES_MAX {
                let replaced_at_us = prng.between(0, run.faulty_ms * 1_000 / 3);
                node.program = Program { known_rules, replaced_at_us };
            }
        }
    }

    pub(crate) fn upgrade_due_programs(&mut self) {
        for node in &mut self.nodes {
            if node.program.replaced_at_us <= self.context.now_us {
                node.upgrade_program(&mut self.context);
            }
        }
    }

    pub(crate) fn call_node(&mut self, node: u16, chain: ChainId, caller: (Place, u64), ask: Ask) {
        let (from, call) = caller;
        match self.check_programs(node, chain, &ask) {
            Ok(()) => self.nodes[usize::from(node)].call(chain, from, call, ask, &mut self.context),
            Err(error) => self.context.answer(Place::Node(node), from, call, Answer::Error(error)),
        }
    }

    fn check_programs(&mut self, number: u16, chain: ChainId, ask: &Ask) -> Result<(), NodeError> {
        let Self { nodes, context, .. } = self;
        let (Ask::Submit(bytes, _) | Ask::SubmitProved(bytes, _)) = ask else { return Ok(()) };
        let asker = &nodes[usize::from(number)];
        let hosted = asker.hosted.get(&chain).filter(|_| context.scenario.passes_third_release());
        let Some(ledger) = hosted.map(|it| it.replica.ledger()) else { return Ok(()) };
        let version = ledger.rules_version();
        let batch = (version < RULES_MAX).then(|| decode_exact::<Batch>(bytes));
        let Some(Ok(batch)) = batch else { return Ok(()) };
        let needed = batch.rules_to_decode();
        if needed > asker.program.known_rules {
            return Err(NodeError::Refused("this program cannot decode the batch".to_owned()));
        }
        let mut actions = batch.operations.iter().map(|it| &it.action);
        let may_upgrade = actions.any(|it| matches!(it, Action::SetRules(_) | Action::Vote(_)));
        if !may_upgrade || !must_ask(needed, version) {
            return Ok(());
        }
        let (mut heard, mut answers) = (Vec::new(), Vec::new());
        let validators = ledger.validators();
        // A Byzantine node asks no one.
        for validator in validators.all().filter(|_| !context.cluster.is_byzantine_node(number)) {
            let found = nodes.iter().find(|node| {
                node.hosted.get(&chain).is_some_and(|it| it.validator == validator)
                    && node.paused_until_us <= context.now_us
                    && !context.network.is_cut(asker.place(), node.place())
            });
            heard.extend(found.map(|it| it.number));
            if found.is_some() || validators.is_member(validator) {
                answers.push((validator, found.map(|it| it.program.known_rules)));
            }
        }
        let silent_max = ledger.engine().kind().tolerated_crashes(validators.numbers.len());
        let verdict = check(chain, needed, &answers, silent_max);
        if matches!(verdict, Err(NodeError::Refused(_))) {
            context.note(asker.place(), chain.get(), "old validator refuses", [needed, 0]);
        }
        verdict?;
        // An old node that was passed over would stop at this batch, until its operator upgrades it.
        for node in nodes.iter_mut().filter(|it| !heard.contains(&it.number)) {
            let hosts = context.cluster.hosted(node.number).iter().any(|it| it.0 == chain);
            if hosts && node.program.known_rules < needed {
                node.upgrade_program(context);
            }
        }
        Ok(())
    }
}

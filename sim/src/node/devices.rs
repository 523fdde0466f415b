//! Validator keys in devices, whose signatures come late or not at all.

use tributary_replica::ReplicaConfig;
use tributary_types::{ChainId, Hash};

use crate::cluster::{strangers_key, validator_key};
use crate::context::Context;
use crate::node::Node;
use crate::runtime::event::Event;
use crate::runtime::prng::{Chance, Prng};
use crate::scenario::Scenario;

const RUN_HAS_DEVICES: Chance = Chance::percent(15);
/// Drawn at each start, so keys also move between files and devices.
const KEY_IS_IN_DEVICE: Chance = Chance::percent(75);
const FAILS: Chance = Chance::percent(10);
const HANGS: Chance = Chance::percent(2);
const SIGN_US_MAX: u64 = 10_000;
const HANG_US_MAX: u64 = 1_000_000;

pub fn has_devices(scenario: &Scenario) -> bool {
    Prng::new(scenario.seed).fork("devices").happens(RUN_HAS_DEVICES)
}

impl Node {
    pub(crate) fn choose_key(&self, config: &mut ReplicaConfig, context: &mut Context) {
        if has_devices(&context.scenario) && context.process_prng.happens(KEY_IS_IN_DEVICE) {
            context.note(self.place(), config.chain.get(), "key in a device", [self.life, 0]);
            config.external_key = Some(config.key.public());
            config.key = strangers_key(9);
        }
    }

    pub(crate) fn begin_signing(&self, chain: ChainId, message: Hash, context: &mut Context) {
        let hangs = !context.healing && context.process_prng.happens(HANGS);
        let longest = if hangs { HANG_US_MAX } else { SIGN_US_MAX };
        let delay_us = context.process_prng.between(100, longest);
        context
            .after(delay_us, Event::Signed { node: self.number, life: self.life, chain, message });
    }

    pub fn signed(&mut self, chain: ChainId, message: Hash, context: &mut Context) {
        let works = context.healing || !context.process_prng.happens(FAILS);
        self.input(chain, context, |hosted, _| {
            let signature = works.then(|| validator_key(chain, hosted.validator).sign(&message));
            hosted.replica.handle_signed(message, signature);
        });
    }
}

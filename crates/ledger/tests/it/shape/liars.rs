//! A faulty quorum can neither push accounts onto a chain nor change the route table alone.

use tributary_chain::shape::ShapeBytes;
use tributary_chain::{InboxError, Message};
use tributary_ledger::account::Account;
use tributary_types::Encode;

use super::*;
use crate::puppet::Puppet;

const READY: u8 = 6;
const TAKEN: u8 = 9;
const ACCOUNTS: u8 = 10;

fn message(tag: u8, content: impl Encode) -> Message {
    Message::Shape(ShapeBytes((tag, content).to_bytes()))
}

#[test]
fn accounts_that_were_not_announced_freeze_their_sender() {
    let rich = |id| Account { credits: amount(5), ..Account::open(id, GBP, None) };
    for (sender, rows, is_right) in [
        (ONE, vec![rich(user(1, 0))], true),
        (THREE, vec![rich(user(1, 0))], false),
        (ONE, vec![rich(user(1, 0)), rich(user(1, 1))], false),
        (ONE, vec![rich(user(1, 0)); 2], false),
        (ONE, vec![Account { debits: amount(6), ..rich(user(1, 0)) }], false),
        (ONE, vec![rich(AccountId::issuer(BANK, GBP, ChainId::new(0)))], false),
    ] {
        let (mut world, ..) = scene();
        world.order(moving(slots(0, 0, TWO), 1));
        world.carry(HF, TWO).unwrap();
        let mut puppet = Puppet::new(&world.genesis, sender, TWO);
        puppet.send(message(ACCOUNTS, rows));
        let result = world.deliver(TWO, puppet.delivery(0));
        assert_eq!(matches!(result, Err(InboxError::BrokenRule { .. })), !is_right, "{result:?}");
        assert_eq!(world.ledger(TWO).account(&user(1, 0)).is_some(), is_right);
    }
}

#[test]
fn the_word_of_the_receiver_alone_moves_no_slot() {
    let (mut world, ..) = scene();
    world.order(moving(slots(0, 0, TWO), 1));
    let mut puppet = Puppet::new(&world.genesis, TWO, HF);
    for report in [message(READY, 1_u64), message(TAKEN, (1_u64, 0_u16))] {
        puppet.send(report);
        world.deliver(HF, puppet.delivery(0)).unwrap();
    }
    assert_eq!(world.shape().routes, world.genesis.routes);
}

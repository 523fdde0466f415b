//! Seeds of swarms with `--long` or `--calm`, whose runs can have many minutes.

use std::num::NonZero;

use tributary_sim::scenario::Overrides;

use super::long;
use crate::seeds::survives_with;

/// A restarted validator had no vote for the last header, and the third validator was down or lied.
/// Another validator had no certificate until the next block, which never came. (`replica`:
/// `the_certificate_of_a_peer_replaces_missing_votes`)
#[test]
fn after_a_restart_a_peer_waited_for_a_vote_that_nobody_had() {
    survives_with(685, &long());
}

/// The same after a snapshot, which contains a state but no votes. (`replica`:
/// `the_certificate_of_a_peer_replaces_missing_votes`)
#[test]
fn after_a_snapshot_a_peer_waited_for_a_vote_that_nobody_had() {
    survives_with(7_002_088, &long());
}

/// A bug of the checker. One sync contained entries and their removal by the leader of a later
/// term. A late confirmation of these entries from the earlier term counted as a violation.
#[test]
fn entries_and_their_removal_in_one_sync_broke_no_promise() {
    survives_with(9_004_386, &long());
}

/// A bug of the checker. Six chains waited for one slow disk while new blocks arrived, and a log
/// became longer than the checker allowed.
#[test]
fn a_log_that_waited_for_five_others_to_be_saved_was_no_longer_than_it_may_be() {
    survives_with(21_023_151, &Overrides { wide: true, ..long() });
}

/// A bug of the checker. A payment was twice in a block and was refused twice with equal receipts.
/// The proof of one refusal then also holds for the other.
#[test]
fn the_same_refusal_twice_in_a_block_is_proved_at_both_places() {
    survives_with(20_031_159, &long());
}

/// A bug of the checker. A payment was refused because its owner signature was wrong. Later another
/// front-end ordered the same payment with the right signature.
#[test]
fn a_refusal_for_a_signature_is_none_of_who_has_the_right_one() {
    survives_with(21_038_829, &Overrides { wide: true, ..long() });
}

/// A bug of the checker. A malformed payment was refused by a chain that did not have its payer, and
/// used a key there. Then the payer moved to that chain, after its own use of the key had expired.
#[test]
fn an_expired_key_does_not_replace_the_receivers_own_use_of_it() {
    let (chains, replicas, growth) = (Some(3), Some(3), Some(true));
    survives_with(
        6_001_384,
        &Overrides { chains, replicas, growth, calm: NonZero::new(24), ..Overrides::default() },
    );
}

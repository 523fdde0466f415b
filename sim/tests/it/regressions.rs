//! All bugs that a seed has found. A seed finds its bug only in the build of that time. Where the
//! code has changed since, the bug has a unit test beside the code, which is named here.

mod long;

use std::num::NonZero;

use tributary_sim::profile::Profile;
use tributary_sim::run::run;
use tributary_sim::scenario::{Overrides, Scenario};

use crate::seeds::survives_with;

/// Options for seeds that were found before chains could change their rules.
fn old_rules() -> Overrides {
    Overrides { upgrades: Some(false), ..Overrides::default() }
}

/// The same for long runs with pauses.
fn long() -> Overrides {
    Overrides { long: true, ..old_rules() }
}

/// A received state was still being saved when an election began. raft looked for entries between
/// the executed ones and that state, and ended the process. (`replica`:
/// `a_follower_that_saves_a_state_stands_for_no_election`)
#[test]
fn an_election_while_a_received_state_is_saved_ended_the_process() {
    survives_with(72, &old_rules());
}

/// A leader had executed fewer blocks than other replicas. It took a new acknowledgement for a
/// known one, and the relay never delivered it again. A chain without acknowledgements stops
/// settling. (`ledger`: `an_acknowledgement_that_overtakes_execution_is_worth_a_block`)
#[test]
fn an_acknowledgement_that_overtook_execution_was_lost() {
    survives_with(10_758, &old_rules());
}

/// A bug of the simulated disk: a torn write that was whole by chance overwrote a flipped bit in
/// synced data. No real disk repairs itself like that. (`sim`:
/// `a_whole_write_behind_a_flipped_bit_does_not_mend_it`)
#[test]
fn a_torn_write_mended_a_flipped_bit() {
    survives_with(5_003_821, &old_rules());
}

/// All replicas of an idle chain restarted. None of them told the relays again which header was
/// certified last, so its messages were not fetched until the next block. (`replica`:
/// `the_last_certificate_before_a_restart_is_reported_again`)
#[test]
fn after_a_restart_of_all_an_idle_chain_showed_no_certified_header() {
    survives_with(10_004_498, &Overrides { wide: true, ..long() });
}

/// A bug of the simulated relay. After a refusal it asked the same replica of the source again. That
/// one had left its chain, and offered a header of an earlier set for ever.
#[test]
fn a_relay_stayed_with_a_validator_that_had_left() {
    survives_with(73, &Overrides { profile: Profile::named("drains"), ..Overrides::default() });
}

/// A bug of the simulated operator. A validator joined and lost its disk while another was behind.
/// That one did not know it as a member, so it rightly refused a snapshot without a proof. The chain
/// stood, and the operator did not help.
#[test]
fn a_new_validator_lost_its_disk_while_another_was_behind() {
    let (chains, profile, faulty_ms) = (Some(2), Profile::named("all"), Some(20_000));
    let given =
        Overrides { chains, profile, faulty_ms, growth: Some(true), ..Overrides::default() };
    // `survives_with` wants three chains, and this run has two.
    assert_eq!(run(&Scenario::draw(6, &given), false).unwrap().failure, None);
}

/// A bug of the checker. It wanted a start to fail although the damage had touched only rows that a
/// later patch replaces. Seed 63 removed such a patch, and seed 2 flipped a bit in such a row.
#[test]
fn damage_to_outdated_rows_changes_no_state() {
    let given = Overrides { growth: Some(true), sealing: Some(true), ..Overrides::default() };
    survives_with(63, &given);
    survives_with(2, &Overrides { calm: NonZero::new(24), ..given });
}

#[test]
fn after_a_restore_a_chain_keeps_no_key_for_a_user_of_another_one() {
    survives_with(321, &Overrides { clearing: true, restores: true, ..Overrides::default() });
}

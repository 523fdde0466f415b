//! The controller on a link in simulated time.

use std::collections::VecDeque;

use tributary_testnet::{Bottleneck, Conditions, Link};

use super::*;

const DATAGRAM: u16 = 1_200;
const BYTES: u64 = DATAGRAM as u64;
const ROUND_TRIP: Duration = Duration::from_millis(20);
const STEP: Duration = Duration::from_micros(200);
const SECONDS: u64 = 20;

/// Sends as much as the window allows, paced like quinn. Returns the percentages of the link's
/// bandwidth that were used, and that its queue dropped.
fn transfer(bytes_per_second: u32, queue_ms: u64, loss: f64) -> (u64, u64) {
    let (begin, mut link) = (Instant::now(), Link::new(1));
    let bottleneck = Some(Bottleneck { bytes_per_second, queue: Duration::from_millis(queue_ms) });
    link.conditions = Conditions { round_trip: ROUND_TRIP, loss, bottleneck };
    let (mut sender, mut now, mut credit) = (LossTolerant::new(begin, DATAGRAM), begin, 0);
    let mut in_flight = VecDeque::new();
    while (now - begin).as_secs() < SECONDS {
        now += STEP;
        credit = credit.min(BYTES) + sender.window / 80;
        while credit >= BYTES && (in_flight.len() as u64) < sender.window / BYTES {
            credit -= BYTES;
            let acknowledged = link.arrival(now, DATAGRAM.into()).map(|at| at + ROUND_TRIP / 2);
            in_flight.push_back((now, acknowledged));
        }
        while let Some((sent, acknowledged)) =
            in_flight.pop_front_if(|(sent, at)| at.unwrap_or(*sent + ROUND_TRIP) <= now)
        {
            if acknowledged.is_some() {
                sender.note_round_trip(now, sent, now - sent);
                sender.note_delivery(sent, BYTES, false);
                sender.on_end_acks(now, in_flight.len() as u64 * BYTES, false, None);
            } else {
                sender.on_congestion_event(now, sent, false, BYTES);
            }
        }
    }
    let percent = |bytes| 100 * bytes / (SECONDS * u64::from(bytes_per_second));
    (percent(link.traffic.passed_bytes), percent(link.traffic.overflow_bytes))
}

#[test]
fn a_link_is_used_despite_random_loss_and_is_not_flooded() {
    for bytes_per_second in [1_250_000, 12_500_000, 50_000_000] {
        for (queue_ms, overflow_max) in [(3, 10), (20, 1), (200, 1)] {
            for loss in [0.0, 0.01] {
                let (used, overflow) = transfer(bytes_per_second, queue_ms, loss);
                let case = format!("{bytes_per_second} B/s, {queue_ms} ms, loss {loss}");
                assert!(used >= 80 && overflow <= overflow_max, "{case}: {used} %, {overflow} %");
            }
        }
    }
}

#[test]
fn ecn_heavy_loss_and_an_outage_shrink_the_window_once() {
    let (sent, window) = (Instant::now(), 100_000);
    let window_after = |is_persistent, lost_bytes| {
        let mut sender = LossTolerant { window, ..LossTolerant::new(sent, DATAGRAM) };
        for _ in 0..2 {
            sender.on_congestion_event(sent + ROUND_TRIP, sent, is_persistent, lost_bytes);
        }
        sender.window
    };
    assert_eq!(window_after(false, BYTES), window);
    assert_eq!(window_after(false, 0), 70_000);
    assert_eq!(window_after(false, 10 * BYTES), 70_000);
    assert_eq!(window_after(true, BYTES), 2 * BYTES);
}

#[test]
fn a_longer_route_is_learned_and_the_own_queue_is_not() {
    let sees_queue = |in_flight| {
        let begin = Instant::now();
        let mut sender = LossTolerant::new(begin, DATAGRAM);
        sender.note_round_trip(begin + NEARBY, begin, NEARBY);
        for sent in (1..150).map(|round| begin + round * ROUND_TRIP) {
            sender.note_round_trip(sent + ROUND_TRIP, sent, ROUND_TRIP);
            sender.on_end_acks(sent + ROUND_TRIP, in_flight, false, None);
        }
        sender.has_queue
    };
    assert!(!sees_queue(BYTES));
    assert!(sees_queue(100 * BYTES));
}

#[test]
fn only_a_nearby_path_backs_off_for_a_single_loss() {
    for (round_trip, backs_off) in [(STEP, true), (ROUND_TRIP, false)] {
        let sent = Instant::now();
        let mut sender = LossTolerant::new(sent, DATAGRAM);
        sender.note_round_trip(sent + round_trip, sent, round_trip);
        sender.on_congestion_event(sent + round_trip, sent, false, BYTES);
        assert_eq!(sender.window() < WINDOW_BYTES_INITIAL, backs_off);
    }
}

#[test]
fn light_traffic_gets_headroom_but_no_endless_window() {
    let begin = Instant::now();
    let mut sender = LossTolerant::new(begin, DATAGRAM);
    for sent in (0..1_000).map(|round| begin + round * ROUND_TRIP) {
        sender.note_round_trip(sent + ROUND_TRIP, sent, ROUND_TRIP);
        (0..10).for_each(|_| sender.note_delivery(sent, BYTES, true));
    }
    assert_eq!(sender.window, HEADROOM * 10 * BYTES);
}

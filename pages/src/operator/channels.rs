//! The messages that wait between chains, and since when. Chains only count messages, so a message's
//! age runs from the sample that first saw it.

use std::collections::{BTreeMap, VecDeque};

use tributary_client::{ChainId, ChannelStatus, TimeMs};

/// Of one channel. Later messages then count as older than they are.
const MARKS_MAX: usize = 256;

#[derive(Clone)]
pub struct Channel {
    pub from: ChainId,
    pub to: ChainId,
    pub sent: u64,
    pub waiting: u64,
    /// When the oldest waiting message was first seen.
    pub since: Option<TimeMs>,
    pub is_frozen: bool,
}

/// For each channel: up to which message was sent at which time.
#[derive(Default)]
pub struct Channels(BTreeMap<(ChainId, ChainId), VecDeque<(u64, TimeMs)>>);

impl Channels {
    /// `answers` has the chains that answered.
    pub fn update(
        &mut self,
        answers: &BTreeMap<ChainId, Vec<ChannelStatus>>,
        now: TimeMs,
    ) -> Vec<Channel> {
        let all = answers.iter().flat_map(|(from, own)| own.iter().map(|it| (*from, it)));
        let channel = |(from, own): (ChainId, &ChannelStatus)| {
            let other = answers.get(&own.peer).and_then(|it| it.iter().find(|it| it.peer == from));
            let received = other.map_or(0, |it| it.received).max(own.acknowledged);
            let marks = self.0.entry((from, own.peer)).or_default();
            if marks.back().is_none_or(|last| last.0 < own.sent) {
                let is_full = marks.len() == MARKS_MAX;
                let time = marks.pop_back_if(|_| is_full).map_or(now, |last| last.1);
                marks.push_back((own.sent, time));
            }
            marks.retain(|mark| mark.0 > received);
            Channel {
                from,
                to: own.peer,
                sent: own.sent,
                waiting: own.sent.saturating_sub(received),
                since: marks.front().map(|mark| mark.1),
                is_frozen: other.is_some_and(|it| it.frozen.is_some()),
            }
        };
        all.map(channel).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_age_is_that_of_the_oldest_message_that_has_not_arrived() {
        let ([one, two], mut channels) = ([1, 2].map(ChainId::new), Channels::default());
        let mut see = |now, sent, received| {
            let status = |peer, sent, received| {
                vec![ChannelStatus { peer, sent, acknowledged: 0, received, frozen: None }]
            };
            let answers =
                BTreeMap::from([(one, status(two, sent, 0)), (two, status(one, 0, received))]);
            let channel = channels.update(&answers, TimeMs::new(now)).remove(0);
            (channel.waiting, channel.since.map(TimeMs::get))
        };
        assert_eq!(see(10, 3, 3), (0, None));
        assert_eq!(see(20, 5, 3), (2, Some(20)));
        assert_eq!(see(30, 8, 4), (4, Some(20)));
        assert_eq!(see(40, 8, 5), (3, Some(30)));
        assert_eq!(see(50, 8, 9), (0, None));
    }
}

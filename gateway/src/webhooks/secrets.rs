//! The rotation of a webhook's secret. Old secrets go on signing, until the receiver has the new one.

use serde::{Deserialize, Serialize};
use tributary_client::TimeMs;

use super::model::{Definition, KeyUse};
use super::sender::new_secret;

pub const OVERLAP_SECONDS_DEFAULT: u32 = 24 * 3_600;
const OVERLAP_SECONDS_MAX: u32 = 7 * 24 * 3_600;
/// Those that are remembered, with their idempotency keys.
const ROTATIONS_MAX: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    pub time: TimeMs,
    old_secret: String,
    pub until: TimeMs,
    pub request: Option<KeyUse>,
}

impl Definition {
    /// Those that sign now, newest first.
    pub fn secrets(&self, now: TimeMs) -> Vec<&str> {
        [&*self.secret].into_iter().chain(self.overlaps(now).map(|it| &*it.old_secret)).collect()
    }

    pub fn overlaps(&self, now: TimeMs) -> impl Iterator<Item = &Rotation> {
        self.rotations.iter().filter(move |it| now < it.until)
    }

    /// No earlier secret signs after the overlap.
    pub fn rotate(
        &mut self,
        now: TimeMs,
        overlap_seconds: u32,
        request: Option<KeyUse>,
    ) -> Result<(), String> {
        if overlap_seconds > OVERLAP_SECONDS_MAX {
            return Err(format!("it is at most {OVERLAP_SECONDS_MAX}, which is a week"));
        }
        if overlap_seconds > 0 && self.overlaps(now).count() >= ROTATIONS_MAX {
            return Err(format!(
                "{ROTATIONS_MAX} old secrets still sign: wait, or end them with 0"
            ));
        }
        let until = now.plus_ms(u64::from(overlap_seconds) * 1_000);
        self.rotations.truncate(ROTATIONS_MAX - 1);
        self.rotations.iter_mut().for_each(|it| it.until = it.until.min(until));
        let old_secret = std::mem::replace(&mut self.secret, new_secret());
        self.rotations.insert(0, Rotation { time: now, old_secret, until, request });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_secret_signs_until_its_overlap_or_a_shorter_one_ends() {
        let text = r#"{"url":"u","secret":"s","filter":{"account":null,"chain":null},"created":7}"#;
        let (mut webhook, at): (Definition, _) = (serde_json::from_str(text).unwrap(), TimeMs::new);
        for seconds in 1..=8 {
            webhook.rotate(at(0), seconds, None).unwrap();
        }
        assert!(webhook.rotate(at(0), 9, None).is_err());
        assert!(webhook.secrets(at(999)).contains(&"s"));
        assert!(!webhook.secrets(at(1_000)).contains(&"s"));
        webhook.rotate(at(0), 0, None).unwrap();
        assert_eq!(webhook.secrets(at(0)), [&*webhook.secret]);
    }
}

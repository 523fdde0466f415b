//! Keeps the double signatures that a replica has verified, in one file per chain.
//!
//! One pair convicts a validator, so only its first pair of each kind is kept. A liar therefore causes
//! at most four writes, and cannot push out the evidence against another member.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use tributary_chain::evidence::DoubleSignature;

/// Most pairs that are kept against validators that have left. The oldest go first.
const FORMER_PAIRS_MAX: usize = 64;
const SAVE_RETRY_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct EvidenceFile {
    path: PathBuf,
    pairs: Vec<DoubleSignature>,
    /// When to write the file, while it lacks a pair.
    save_at: Option<Instant>,
}

impl EvidenceFile {
    /// A damaged file must not stop payments, so it is only set aside.
    pub fn open(path: PathBuf) -> Self {
        let pairs = read(&path).unwrap_or_else(|error| {
            let aside = path.with_extension("damaged");
            let fate = match tributary_files::rename(&path, &aside) {
                Ok(()) => format!("it is now {}", aside.display()),
                Err(error) => format!("it cannot be set aside: {error}"),
            };
            tracing::error!("cannot read the evidence in {} ({error}); {fate}", path.display());
            Vec::new()
        });
        Self { path, pairs, save_at: None }
    }

    pub fn pairs(&self) -> &[DoubleSignature] {
        &self.pairs
    }

    /// Those of `members` that have signed twice.
    pub fn signers_among(&self, members: &[u16]) -> Vec<u16> {
        let has_signed = |number: &u16| self.pairs.iter().any(|it| it.validator() == *number);
        members.iter().copied().filter(has_signed).collect()
    }

    pub fn keep(&mut self, pair: DoubleSignature, members: &[u16], now: Instant) {
        let offence = |it: &DoubleSignature| (it.validator(), it.kind());
        if self.pairs.iter().any(|it| offence(it) == offence(&pair)) {
            return;
        }
        tracing::error!("{pair}: see `tributary evidence list`");
        self.pairs.push(pair);
        let has_left = |it: &DoubleSignature| !members.contains(&it.validator());
        let former = self.pairs.iter().filter(|it| has_left(it)).count();
        let surplus = former.saturating_sub(FORMER_PAIRS_MAX);
        self.pairs.extract_if(.., |it| has_left(it)).take(surplus).for_each(drop);
        self.save_at = Some(now);
        self.save_if_due(now);
    }

    pub fn save_if_due(&mut self, now: Instant) {
        if self.save_at.take_if(|at| *at <= now).is_some()
            && let Err(error) = self.save()
        {
            tracing::warn!("the evidence is not yet saved in {}: {error}", self.path.display());
            self.save_at = Some(now + SAVE_RETRY_PAUSE);
        }
    }

    fn save(&self) -> io::Result<()> {
        self.path.parent().map(tributary_files::create_directory).transpose()?;
        let text = serde_json::to_vec_pretty(&self.pairs)?;
        tributary_files::replace(&self.path, text, tributary_files::PUBLIC_MODE)
    }
}

fn read(path: &Path) -> io::Result<Vec<DoubleSignature>> {
    match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        bytes => Ok(serde_json::from_slice(&bytes?)?),
    }
}

#[cfg(test)]
mod tests {
    use tributary_chain::consensus::{RoundVote, Signed, VoteKind, VoteScope};
    use tributary_chain::evidence::SignedPair;
    use tributary_types::{BlockHeight, ChainId, Hash, SigningKey};

    use super::*;

    fn pair(validator: u16, round: u32) -> DoubleSignature {
        let scope = VoteScope { cluster: Hash::ZERO, chain: ChainId::new(1), instance: Hash::ZERO };
        let (key, height) = (SigningKey::from_seed([7; 32]), BlockHeight::new(5));
        let vote = |body| RoundVote { height, round, kind: VoteKind::Prevote, body };
        let sign = |body| Signed::sign(vote(body), &scope, validator, &key);
        let pair = SignedPair::Votes(Box::new((sign(None), sign(Some(Hash::ZERO)))));
        DoubleSignature { scope, key: key.public(), pair }
    }

    #[test]
    fn the_first_pair_against_a_member_outlasts_floods_and_restarts() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("evidence/1.json");
        let mut file = EvidenceFile::open(path.clone());
        for number in 2..70 {
            file.keep(pair(1, number.into()), &[0, 1], Instant::now());
            file.keep(pair(number, 0), &[0, 1], Instant::now());
        }
        let file = EvidenceFile::open(path);
        assert_eq!(file.pairs().len(), 1 + FORMER_PAIRS_MAX);
        assert_eq!(file.pairs()[..2], [pair(1, 2), pair(6, 0)]);
        assert_eq!(file.signers_among(&[0, 1]), [1]);
    }

    #[test]
    fn a_damaged_file_is_set_aside_and_a_failed_write_is_repeated() {
        let (folder, now) = (tempfile::tempdir().unwrap(), Instant::now());
        let path = folder.path().join("1.json");
        std::fs::write(&path, "[{").unwrap();
        let mut file = EvidenceFile::open(path.clone());
        assert_eq!(std::fs::read(folder.path().join("1.damaged")).unwrap(), b"[{");
        std::fs::create_dir(&path).unwrap();
        file.keep(pair(1, 0), &[1], now);
        std::fs::remove_dir(&path).unwrap();
        file.save_if_due(now + SAVE_RETRY_PAUSE);
        assert_eq!(read(&path).unwrap(), [pair(1, 0)]);
    }
}

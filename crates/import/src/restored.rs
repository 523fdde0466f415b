//! After a restore, the journal may list payments that the cluster has lost.
//!
//! So an outcome counts only if it stands after the journal's mark of the present epoch. The cluster is
//! asked again about the others. The mark has the form of a payment that no row names, which earlier
//! releases pass over.

use std::collections::{HashMap, HashSet};

use anyhow::{Context as _, Result};
use tributary_client::{Amount, AskError, Client, PaymentId, ShortId};

use crate::accounts::Account;
use crate::earlier::row_of;
use crate::items::{Item, OPENING, ROW};
use crate::journal::Entry;
use crate::keys::{CHUNK_ITEMS, Kept, Keys};
use crate::rows::Rows;

/// In the journal, before the id of an epoch.
const EPOCH: &str = "epoch/";

/// Sorts the entries of a journal while it is read.
pub struct Doubts {
    /// The mark of the present epoch, until the journal has shown it.
    missing_mark: Option<String>,
    /// In the order of the journal. `None` where a later entry has replaced one.
    entries: Vec<Option<(String, Entry)>>,
    places: HashMap<PaymentId, Vec<usize>>,
}

impl Doubts {
    /// `epoch` is `None` if the cluster was never restored.
    pub fn new(epoch: Option<ShortId>) -> Self {
        let missing_mark = epoch.map(|id| format!("{EPOCH}{id}"));
        Self { missing_mark, entries: Vec::new(), places: HashMap::new() }
    }

    /// Call it for every entry. Returns whether its outcome is from before the last restore.
    pub fn is_doubtful(&mut self, reference: &str, entry: Entry) -> bool {
        self.missing_mark.take_if(|mark| mark == reference);
        for &place in self.places.get(&entry.id).into_iter().flatten() {
            self.entries[place].take_if(|(earlier, _)| earlier == reference);
        }
        self.missing_mark.is_some() && entry.outcome.is_some()
    }

    /// Keeps a doubtful entry that concerns the file.
    pub fn push(&mut self, reference: &str, entry: Entry) {
        self.places.entry(entry.id).or_default().push(self.entries.len());
        self.entries.push(Some((reference.to_owned(), entry)));
    }

    /// The mark, if the journal lacks it, and the entries to ask about.
    pub fn finish(self) -> (Option<String>, Vec<(String, Entry)>) {
        (self.missing_mark, self.entries.into_iter().flatten().collect())
    }
}

/// [`Client::epochs`] takes a router or node that knows no epochs for a cluster without restores.
pub async fn note_on_old_programs(client: &Client) -> Result<Option<String>> {
    let note = "The router or the nodes are too old to tell of a restore from a backup. If there was \
                one, rows that count as paid before may be lost: upgrade them, and repeat the import.";
    match client.prove_epochs().await {
        Err(AskError::Refused(_)) => Ok(Some(note.to_owned())),
        answer => answer.map(|_| None).context("asking about restores"),
    }
}

/// The ids that the cluster keeps as paid under their references. One read answers for a thousand of
/// them, while a question by id searches blocks.
pub async fn paid_by_keys(
    (client, keys): (&Client, &Keys),
    doubtful: &[(String, Entry)],
    rows: &Rows,
    accounts: &[Account],
) -> Result<HashSet<PaymentId>> {
    let parties = rows.parties.iter().enumerate().filter(|_| !doubtful.is_empty());
    let parties: HashMap<_, _> =
        parties.map(|(at, it)| ((it.is_merchant, it.name.as_str()), at)).collect();
    let item = |(reference, _): &(String, Entry)| {
        if let Some(own) = reference.strip_prefix(ROW) {
            let at = row_of(own, rows)?;
            let row = Some(&rows.rows[at]).filter(|it| accounts[it.customer as usize].exists())?;
            return Some(Item::of_row(at, row, (own, rows.payment_reference(row)), accounts));
        }
        let (side, rest) = reference.strip_prefix(OPENING)?.split_once('/')?;
        let at = *parties.get(&(side == "merchant", rest.split_once('/')?.1))?;
        let account = Some(&accounts[at]).filter(|it| it.exists())?;
        Some(Item::of_opening(client, (at, account), reference.clone(), Amount::ZERO))
    };
    let mut paid = HashSet::new();
    for chunk in doubtful.chunks(CHUNK_ITEMS) {
        let items: Vec<_> = chunk.iter().filter_map(item).collect();
        for kept in keys.look_up(client, &items).await? {
            if let Kept::Paid(id) | Kept::Other(id) = kept {
                paid.insert(id);
            }
        }
    }
    Ok(paid)
}

#[cfg(test)]
mod tests {
    use tributary_client::{Hash, OutcomeCode, TimeMs};

    use super::*;

    /// Each line is a reference and the number of its id. Returns the references to ask about.
    fn asked(epoch: Option<u64>, journal: &[(&str, u8)]) -> (bool, Vec<String>) {
        let mut doubts = Doubts::new(epoch.map(ShortId));
        for &(reference, number) in journal {
            let id = PaymentId::new(TimeMs::new(1), [number; 10]);
            let entry = Entry { id, content: Hash::ZERO, outcome: Some(OutcomeCode::Committed) };
            if doubts.is_doubtful(reference, entry) && !reference.starts_with(EPOCH) {
                doubts.push(reference, entry);
            }
        }
        let (mark, entries) = doubts.finish();
        (mark.is_some(), entries.into_iter().map(|(reference, _)| reference).collect())
    }

    #[test]
    fn only_outcomes_after_the_mark_of_the_present_epoch_count() {
        let journal = [("a", 1), ("b", 2), ("epoch/0000000000000007", 9), ("a", 1), ("c", 3)];
        assert_eq!(asked(None, &journal), (false, vec![]));
        assert_eq!(asked(Some(7), &journal), (false, vec!["b".to_owned()]));
        assert_eq!(asked(Some(8), &journal), (true, ["b", "a", "c"].map(str::to_owned).to_vec()));
    }
}

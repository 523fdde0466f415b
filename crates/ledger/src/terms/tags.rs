//! Calculates the tags of a batch's keys before its block, and looks for them in the index of sealed
//! pages. That index is far larger than a CPU cache, so many slots are fetched at a time.
//!
//! Nearly every key is new. For those, no read is listed, and execution searches only the table.

use tributary_chain::Batch;
use tributary_chain::terms::PaymentTerms;
use tributary_types::{AccountClass, InstitutionId, TimeMs};

use super::{KeptKey, KeyScope};
use crate::sealed::{LogId, Record};
use crate::state::Core;

/// A [`KeptKey::tag`], with what is known about it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tag {
    pub(super) value: u128,
    /// No sealed page had it when [`Core::key_pages_sealed`] was this.
    absent_at: Option<u64>,
}

/// The tags of a key and of its alias. One that is absent is calculated when it is needed.
pub(crate) type KeyTags = [Option<Tag>; 2];

impl Core {
    /// Appends the tags of a few entries of the batch's terms.
    pub(crate) fn add_tags(&self, batch: &Batch, entries: &[PaymentTerms], all: &mut Vec<KeyTags>) {
        let (first, now, mut scratch) = (all.len(), self.key_pages_sealed(), Vec::new());
        all.extend(entries.iter().map(|it| tags(batch, it, now, &mut scratch)));
        let tags = all[first..].as_flattened_mut();
        for id in self.logs_with_keys(batch.institution) {
            let log = self.terms.sealed.log(id);
            tags.iter().flatten().for_each(|tag| log.prefetch(KeptKey::record_key(tag.value)));
            for tag in tags.iter_mut().flatten() {
                if log.may_have(KeptKey::record_key(tag.value)) {
                    tag.absent_at = None;
                }
            }
        }
    }

    /// For a key whose tag was not calculated before the block.
    pub(crate) fn late_tag(&self, scope: &KeyScope) -> Tag {
        Tag { value: self.tag_of(scope), absent_at: None }
    }

    /// A key and its alias have the same slot, and so mostly the same bucket.
    pub(crate) fn prefetch_keys(&self, [tag, _]: &KeyTags) {
        tag.inspect(|tag| self.terms.keys.prefetch(tag.value));
    }

    /// As [`Core::find_key`].
    #[inline]
    pub(super) fn find_tag(
        &self,
        tag: Tag,
        institution: InstitutionId,
        time: TimeMs,
    ) -> Option<KeptKey> {
        match self.may_be_sealed(tag) {
            true => self.find_key(tag.value, institution, time),
            false => self.terms.keys.get(tag.value).copied(),
        }
    }

    pub(super) fn may_be_sealed(&self, tag: Tag) -> bool {
        tag.absent_at != Some(self.key_pages_sealed())
    }

    /// Rises with every page of keys that is sealed.
    const fn key_pages_sealed(&self) -> u64 {
        let sealed = &self.terms.sealed;
        sealed.log(LogId::Keys).next_page() + sealed.log(LogId::References).next_page()
    }
}

/// The tags count as absent from the first `pages`. Those of an issuer are left out, because they
/// depend on the state in which its payment runs.
fn tags(batch: &Batch, entry: &PaymentTerms, pages: u64, scratch: &mut Vec<u8>) -> KeyTags {
    let payment = batch.payments.get(entry.payment as usize).map(|it| it.parse());
    let (Some(key), Some(Ok(payment))) = (entry.terms.key, payment) else { return [None; 2] };
    let (institution, (debit, credit)) = (batch.institution, entry.terms.parties(&payment));
    if debit.class() == AccountClass::Issuer {
        return [None; 2];
    }
    let mut tag = |hash| Tag {
        value: KeyScope { institution, debit, credit, hash }.tag_with(true, scratch),
        absent_at: Some(pages),
    };
    [Some(tag(key.hash)), key.alias.map(tag)]
}

//! What limits and versions ask about a list of terms. Lists are large, so it is found in one pass.

use super::{PaymentTerms, Purpose};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TermsSummary {
    /// As [`super::bytes_max`].
    pub bytes_max: usize,
    /// As [`super::further_legs`].
    pub further_legs: usize,
    /// The protocol version that the terms need, if it is 8 or later. Otherwise 0.
    pub needed_version: u64,
    pub has_refund: bool,
    /// As [`super::is_in_order`].
    pub is_in_order: bool,
}

impl TermsSummary {
    /// `list` belongs to a request or batch of `payments` payments.
    #[must_use]
    pub fn of(list: &[PaymentTerms], payments: usize) -> Self {
        let (mut summary, mut last) = (Self { is_in_order: true, ..Self::default() }, None);
        for PaymentTerms { payment, terms } in list {
            summary.bytes_max += terms.bytes_max();
            summary.further_legs += terms.further_legs();
            if terms.need_version_9() {
                summary.needed_version = summary.needed_version.max(9);
            } else if terms.need_version_8() {
                summary.needed_version = summary.needed_version.max(8);
            }
            summary.has_refund |= matches!(terms.purpose, Purpose::Refund(_));
            summary.is_in_order &= last < Some(*payment) && (*payment as usize) < payments;
            last = Some(*payment);
        }
        summary
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::codec::{Encode as _, Reader};

    use super::*;
    use crate::terms::{self, CallerKey, Terms};

    #[test]
    fn one_pass_finds_the_same_as_separate_ones() {
        let entry = |payment| {
            let key = CallerKey { hash: 7, keep_ms: 8, alias: (payment == 2).then_some(9) };
            let terms = Terms::new((payment != 1).then_some(key), Purpose::Plain);
            let cancellation = (payment == 3).then_some(0);
            PaymentTerms { payment, terms: Terms { cancellation, ..terms } }
        };
        for indexes in [[0, 1, 2], [0, 0, 2], [1, 0, 2], [0, 2, 1], [0, 1, 3]] {
            let (list, mut bytes) = (indexes.map(entry), Vec::new());
            let summary = TermsSummary::of(&list, 3);
            assert_eq!(summary.is_in_order, terms::is_in_order(&list, 3));
            assert_eq!(summary.bytes_max, terms::bytes_max(&list));
            assert_eq!(summary.needed_version, if indexes.contains(&3) { 9 } else { 0 });
            for entry in &list {
                assert_eq!(entry.to_bytes()[4..], entry.terms.to_bytes()[..]);
                entry.encode(&mut bytes);
            }
            let decoded = terms::list::decode(&mut Reader::new(&bytes), 3).unwrap();
            assert_eq!(decoded.is_in_order(3), summary.is_in_order);
            assert_eq!(decoded.list, list);
        }
    }
}

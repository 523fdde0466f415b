//! The proofs among the answers to reads: their certificates, and the balances that they show.

use std::mem;

use tributary_chain::{Certificate, Header};
use tributary_ledger::proof::{BlockProof, ProvedLeaf, RoutesProof};
use tributary_types::Hash;
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::witness::Committee;

/// What leads from the header of a proof to a quorum's signatures.
#[derive(Debug)]
pub(super) struct Signatures {
    descendants: Vec<Header>,
    certificate: Certificate,
}

type Parts<'a> = (&'a Header, &'a mut Vec<Header>, &'a mut Certificate);

impl Signatures {
    /// `None` if the answer has no proof.
    pub(super) fn take_from(value: &mut AnswerValue) -> Option<Self> {
        let (_, descendants, certificate) = parts(value)?;
        let certificate = mem::replace(certificate, Certificate::new(Vec::new()));
        Some(Self { descendants: mem::take(descendants), certificate })
    }

    fn prove(&self, header: &Header, cluster: &Hash, committee: &Committee) -> bool {
        let Self { descendants, certificate } = self;
        let signed = descendants.last().unwrap_or(header);
        let has_signed =
            |set| certificate.verify_descent(cluster, header, descendants, set).is_ok();
        committee.epochs.check(signed).is_ok() && committee.set_of(signed).is_some_and(has_signed)
    }
}

/// Completes a proof with the shortest of the offered signatures that hold. `None` if none does.
/// Any other answer stays as it is.
pub(super) fn certified(
    mut value: AnswerValue,
    mut offered: Vec<&Signatures>,
    cluster: &Hash,
    committee: &Committee,
) -> Option<AnswerValue> {
    if let Some((header, descendants, certificate)) = parts(&mut value) {
        offered.sort_by_key(|it| it.descendants.len());
        let valid = offered.into_iter().find(|it| it.prove(header, cluster, committee))?;
        descendants.clone_from(&valid.descendants);
        certificate.clone_from(&valid.certificate);
    }
    Some(value)
}

/// The answer to the query of a balance, from a proof with a certified header. `None` if the proof
/// does not hold.
pub(super) fn balance(query: &Query, value: AnswerValue) -> Option<AnswerValue> {
    let (Query::Account(id) | Query::Merchant(id), AnswerValue::StateProof(proof)) = (query, value)
    else {
        return None;
    };
    if proof.as_ref().is_some_and(|it| it.leaf.account() != *id || it.verify_row().is_err()) {
        return None;
    }
    Some(match (query, proof.map(|proof| proof.leaf)) {
        (Query::Account(_), Some(ProvedLeaf::Account(row))) => {
            AnswerValue::Account(Some(row.view()))
        }
        (Query::Account(_), _) => AnswerValue::Account(None),
        (_, Some(ProvedLeaf::Merchant(row))) => AnswerValue::Merchant(Some(row.view())),
        _ => AnswerValue::Merchant(None),
    })
}

fn parts(value: &mut AnswerValue) -> Option<Parts<'_>> {
    fn of_block(it: &mut BlockProof) -> Parts<'_> {
        (&it.header, &mut it.descendants, &mut it.certificate)
    }
    fn of_routes(it: &mut RoutesProof) -> Parts<'_> {
        (&it.header, &mut it.descendants, &mut it.certificate)
    }
    Some(match value {
        AnswerValue::StateProof(Some(it)) => (&it.header, &mut it.descendants, &mut it.certificate),
        AnswerValue::OutcomeProof(Some(it)) => {
            (&it.header, &mut it.descendants, &mut it.certificate)
        }
        AnswerValue::RoutesProof(Some(it)) => of_routes(it),
        AnswerValue::ShapeProof(Some(it)) => of_routes(&mut it.routes),
        AnswerValue::TopologyProof(Some(it)) => of_routes(&mut it.shape.routes),
        AnswerValue::BlockProof(Some(it)) => of_block(it),
        AnswerValue::RecordProof(Some(it)) => of_block(&mut it.block),
        AnswerValue::DocumentProof(Some(it)) => of_block(&mut it.block),
        AnswerValue::ExchangeProof(Some(it)) => of_block(&mut it.block),
        AnswerValue::ClearingProof(Some(it)) => of_block(&mut it.block),
        _ => return None,
    })
}

//! Every chain's version is checked before the first notice of a feature, and never afterwards.

use tributary_client::compliance::{
    ComplianceChange, ComplianceView, InstitutionQuota, QuotaChange,
};
use tributary_client::{AdminAction, Backing, BlockHeight, ClearingChange, RulesView, operation};
use tributary_ledger::clearing::ClearingAnswer;
use tributary_ledger::compliance::ComplianceAnswer;
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{RouterReply, RouterRequest};

use crate::router::{HF_CHAIN, INSTITUTION, Setup, USER_CHAINS, answer, committed};

const QUOTA: InstitutionQuota = InstitutionQuota { per_second: 1, burst: 1 };

/// The last user chain has `version`. Without one, no user chain answers.
async fn check(is_in_use: bool, is_operator: bool, version: Option<u64>, refusal: Option<&str>) {
    let setup = Setup::new();
    let mut institutions = setup.genesis.institutions.clone();
    institutions[0].operator = is_operator;
    let (listener, router) = setup.router(move |request| {
        let RouterRequest::Query { chain, query } = request else {
            return Some(RouterReply::Outcomes(vec![committed()]));
        };
        let value = match query {
            Query::Rules => AnswerValue::Rules(RulesView {
                version: if *chain == USER_CHAINS[1] { version? } else { 8 },
                since: BlockHeight::default(),
                limits: None,
                keys: 0,
                holds: 0,
                refunded: 0,
            }),
            Query::Compliance(_) => {
                let quotas = is_in_use.then_some((None, QUOTA)).into_iter().collect();
                let view = ComplianceView { quotas, ..ComplianceView::default() };
                AnswerValue::Compliance(Box::new(ComplianceAnswer::InForce(view)))
            }
            Query::Clearing(_) => {
                AnswerValue::Clearing(Box::new(ClearingAnswer::Schemes(Vec::new())))
            }
            Query::ProveShape => AnswerValue::ShapeProof(None),
            Query::Institutions { after: None, .. } => {
                AnswerValue::Institutions(institutions.clone())
            }
            _ => AnswerValue::Institutions(Vec::new()),
        };
        answer(*chain, 1, value).filter(|_| *chain == HF_CHAIN || version.is_some())
    });
    let client = setup.client(&[&listener]).await;
    let quota = ComplianceChange::SetQuota(QuotaChange { institution: None, quota: Some(QUOTA) });
    let agent = (setup.genesis.assets[0].clone(), Backing::Agent(INSTITUTION));
    for action in [AdminAction::from(quota), ClearingChange::SetBacking(agent).into()] {
        let one = operation(action.into());
        assert_eq!(
            client.admin().operate(std::slice::from_ref(&one)).await[0].is_ok(),
            refusal.is_none()
        );
        match (client.admin().apply(one).await, refusal) {
            (Ok(()), None) => {}
            (Err(error), Some(part)) if error.to_string().contains(part) => {}
            other => panic!("{other:?}"),
        }
    }
    let is_sent = router.asked().iter().any(|it| matches!(it, RouterRequest::Operate(_)));
    assert_eq!(is_sent, refusal.is_none());
}

#[tokio::test]
async fn the_first_use_is_sent_only_if_no_chain_lags() {
    check(false, true, Some(7), Some("chain 2 has version 7")).await;
    check(false, true, Some(8), None).await;
}

#[tokio::test]
async fn a_later_use_needs_no_user_chain() {
    check(true, true, None, None).await;
    check(false, false, None, None).await;
}

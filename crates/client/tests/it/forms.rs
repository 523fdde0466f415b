//! A request reaches the router in its own form, whichever call submits it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tributary_chain::batch::OwnerSignature;
use tributary_chain::terms::PaymentTerms;
use tributary_client::{
    Amount, Hash, ItemError, Key, NewUser, Outcome, OutcomeCode, PaymentDraft, Receipt, Request,
    SigningKey, Status, Terms, is_remembered,
};
use tributary_wire::Canonical;
use tributary_wire::router::{RouterError, RouterReply, RouterRequest};

use crate::router::{ASSET, Setup, committed};
use crate::submit::draft;

fn plain(drafts: &[PaymentDraft]) -> RouterRequest {
    let payments = Canonical(drafts.iter().map(PaymentDraft::record).collect());
    RouterRequest::Pay { payments, owner_signatures: Canonical(Vec::new()) }
}

fn with_terms(all: &[(PaymentDraft, Terms)]) -> RouterRequest {
    let terms = (0..).zip(all).map(|(payment, it)| PaymentTerms { payment, terms: it.1.clone() });
    RouterRequest::PayWithTerms {
        payments: Canonical(all.iter().map(|it| it.0.record()).collect()),
        owner_signatures: Canonical(Vec::new()),
        terms: Canonical(terms.collect()),
    }
}

/// Commits plain payments, and answers `held` to all with terms.
fn by_form(request: &RouterRequest) -> Option<RouterReply> {
    let (payments, code) = match request {
        RouterRequest::Pay { payments, .. } => (payments, OutcomeCode::Committed),
        RouterRequest::PayWithTerms { payments, .. } => (payments, OutcomeCode::Held),
        other => panic!("{other:?}"),
    };
    let outcome = Outcome { receipt: Receipt::refused(code, Amount::ZERO), ..committed().unwrap() };
    Some(RouterReply::Outcomes(vec![Ok(outcome); payments.0.len()]))
}

#[tokio::test]
async fn a_request_keeps_its_form_in_new_and_in_former_calls() {
    let (setup, draft, key) = (Setup::new(), draft(0), Key::new("k").unwrap());
    let (listener, router) = setup.router(by_form);
    let client = setup.client(&[&listener]).await;
    let keyed = Request::from(draft).with_key(key);
    assert!(keyed.terms().key.is_some());

    assert_eq!(client.send(draft).await.unwrap().status(), Status::Paid);
    client.pay_one(&draft).await.unwrap();
    assert!(client.pay(&[draft]).await.remove(0).is_ok());
    assert!(client.pay_once(&[draft]).await.remove(0).is_ok());
    let mut expected = vec![plain(&[draft]); 4];

    client.send(Request::from(draft).in_form_with_terms()).await.unwrap();
    client.execute(&tributary_client::Instruction::plain(&draft)).await.unwrap();
    expected.extend(vec![with_terms(&[(draft, Terms::default())]); 2]);

    client.send(&keyed).await.unwrap();
    assert!(client.execute_all(&[Request::keyed(&draft, key)]).await.remove(0).is_ok());
    expected.extend(vec![with_terms(&[(draft, keyed.terms().clone())]); 2]);
    assert_eq!(router.asked(), expected);
}

#[tokio::test]
async fn requests_of_both_forms_travel_apart_and_get_their_own_results() {
    let (setup, drafts) = (Setup::new(), [draft(0), draft(1), draft(2), draft(3)]);
    let (listener, router) = setup.router(by_form);
    let client = setup.client(&[&listener]).await;
    let hold = |index: usize| Request::hold(&drafts[index], Duration::from_secs(1));
    let results = client.submit(&[hold(0), drafts[1].into(), drafts[2].into(), hold(3)]).await;

    let statuses: Vec<_> = results.iter().flatten().map(|it| Status::of(it.receipt.code)).collect();
    assert_eq!(statuses, [Status::Held, Status::Paid, Status::Paid, Status::Held]);
    let held = |index: usize| (drafts[index], hold(index).terms().clone());
    assert_eq!(router.asked(), [plain(&drafts[1..3]), with_terms(&[held(0), held(3)])]);
}

#[tokio::test]
async fn a_plain_request_is_signed_as_its_draft_is() {
    let (setup, owner) = (Setup::new(), SigningKey::from_seed([3; 32]));
    let (draft, cluster) = (draft(0), Hash::ZERO);
    let signed = Request::from(draft.signed(&cluster, &owner));
    assert_eq!(Request::from(draft).signed(&cluster, &owner), signed);
    let other_form = signed.clone().in_form_with_terms();
    assert_eq!(other_form.owner_signature(), None);
    assert_ne!(other_form.signing_hash(&cluster), signed.signing_hash(&cluster));

    let (listener, router) = setup.router(by_form);
    setup.client(&[&listener]).await.send(&signed).await.unwrap();
    let signature = OwnerSignature { payment: 0, signature: *signed.owner_signature().unwrap() };
    let (payments, owner_signatures) =
        (Canonical(vec![draft.record()]), Canonical(vec![signature]));
    assert_eq!(router.asked(), [RouterRequest::Pay { payments, owner_signatures }]);
}

#[tokio::test]
async fn without_retries_a_lost_outcome_is_asked_for_once_and_stays_unknown() {
    let (setup, draft) = (Setup::new(), draft(0));
    let lost = RouterReply::Error(RouterError::OutcomeUnknown("no leader".to_owned()));
    let (listener, router) = setup.router(move |_| Some(lost.clone()));
    let client = setup.client(&[&listener]).await.without_retries();
    let result = client.submit(&[draft]).await.remove(0);
    assert!(matches!(result, Err(ItemError::Unanswered { may_have_executed: true, .. })));
    assert_eq!(client.send(draft).await.unwrap_err().status(), Status::Unknown);
    assert_eq!(router.asked().len(), 2);
}

#[test]
fn a_receipt_alone_says_refused_only_if_the_chain_remembers_the_refusal() {
    for &code in OutcomeCode::ALL {
        let is_final_refusal = code.is_refused() && is_remembered(code);
        assert_eq!(Status::of(code) == Status::Refused, is_final_refusal, "{code}");
        assert_eq!(Status::of(code) == Status::Paid, code == OutcomeCode::Committed, "{code}");
    }
}

#[tokio::test]
async fn an_opening_is_repeated_only_if_the_refusal_after_a_lost_reply_is_wrong_chain() {
    for (code, is_opened) in [(OutcomeCode::WrongChain, true), (OutcomeCode::UnknownKey, false)] {
        let receipt = Receipt::refused(code, Amount::ZERO);
        let answers = [
            Err(RouterError::OutcomeUnknown("no leader".to_owned())),
            Ok(Outcome { receipt, ..committed().unwrap() }),
            committed(),
        ];
        let (setup, asked) = (Setup::new(), AtomicUsize::new(0));
        let (listener, router) = setup.router(move |_| {
            let answer = answers[asked.fetch_add(1, Ordering::Relaxed)].clone();
            Some(RouterReply::Outcomes(vec![answer]))
        });
        let client = setup.client(&[&listener]).await;
        let user = NewUser::new("ann".parse().unwrap(), ASSET);
        assert_eq!(client.admin().open_users(&[user]).await[0].is_ok(), is_opened);
        assert_eq!(router.asked().len(), if is_opened { 3 } else { 2 });
    }
}

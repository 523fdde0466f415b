//! A client that checks proofs itself takes no balance on its router's word.

use tributary_chain::certificate::Vote;
use tributary_chain::operation::{Action, OpenAccount, Operation};
use tributary_chain::{Batch, Body, Certificate};
use tributary_client::{AccountClass, Amount, AskError, Hash, PaymentId, SigningKey, TimeMs};
use tributary_ledger::Ledger;
use tributary_types::{AccountId, Slot};
use tributary_wire::query::{AnswerValue, Query};
use tributary_wire::router::{RouterError, RouterReply};

use crate::router::{
    ASSET, HF_CHAIN, INSTITUTION, Setup, USER_CHAINS, answer, read, validator_key,
};
use crate::submit::draft;

#[tokio::test]
async fn the_balance_is_that_of_a_valid_proof() {
    let (setup, chain) = (Setup::new(), USER_CHAINS[0]);
    let (cluster, key) = (setup.genesis.hash(), SigningKey::from_seed([9; 32]));
    let (name, slot) = ("ann".parse().unwrap(), Slot::new(0).unwrap());
    let account = AccountId::named(AccountClass::User, INSTITUTION, &name, slot);
    let action = Action::OpenAccount(OpenAccount { account, asset: ASSET, owner: None });
    let open = vec![Operation { id: PaymentId::new(TimeMs::new(1), [1; 10]), action }];
    let batches = vec![Batch::sign(&cluster, chain, INSTITUTION, &key, open, vec![], vec![])];
    let mut ledger = Ledger::genesis(&setup.genesis, chain).unwrap();
    ledger.execute(&Body { batches, ..Body::default() }, Hash::ZERO);
    let header = ledger.execute(&Body::default(), Hash::ZERO).header;
    for signer in [chain, HF_CHAIN] {
        let votes = vec![Vote::sign(0, &validator_key(signer), &header.hash(&cluster))];
        let parts = ledger.prove_account(&account).unwrap();
        let proof = Box::new(parts.certified(header.clone(), Vec::new(), Certificate::new(votes)));
        let mut invented = ledger.account(&account).unwrap();
        invented.credits = Amount::new(500);
        let (listener, _) = setup.router(move |request| match read(request).1 {
            Query::Account(_) => answer(chain, 99, AnswerValue::Account(Some(invented.clone()))),
            _ => answer(chain, 99, AnswerValue::StateProof(Some(proof.clone()))),
        });
        let found = setup.client(&[&listener]).await.with_own_checks().account(account).await;
        if signer == chain {
            let found = found.unwrap().unwrap();
            assert_eq!((found.height, found.value.credits), (header.height, Amount::ZERO));
        } else {
            assert!(matches!(found, Err(AskError::OtherAnswer { .. })), "{found:?}");
        }
    }
}

#[tokio::test]
async fn a_router_that_cannot_tell_the_rules_has_no_credit_lines() {
    let (setup, refusal) = (Setup::new(), RouterError::Refused("malformed message".to_owned()));
    let (router, _) = setup.router(move |_| Some(RouterReply::Error(refusal.clone())));
    let line = setup.client(&[&router]).await.credit_line(draft(0).payment().debit).await;
    assert!(line.unwrap().is_none());
}

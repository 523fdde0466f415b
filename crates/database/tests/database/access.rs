//! What several gateways must agree on: revocations, invitations, codes, attempts and sessions.

use futures_util::future::join_all;
use tributary_database::Database;
use tributary_database::access::{Credentials, Invitation, KeyRow};
use tributary_types::TimeMs;

const fn at(ms: u64) -> TimeMs {
    TimeMs::new(ms)
}

/// How many of eight calls at the same time succeed.
async fn winners<F: Future<Output = tributary_database::Result<bool>>>(
    call: impl Fn() -> F,
) -> usize {
    join_all((0..8).map(|_| call()))
        .await
        .into_iter()
        .filter(|it| *it.as_ref().expect("an answer"))
        .count()
}

#[test]
fn a_stored_key_keeps_its_rights_and_its_revocation() {
    crate::on_both(async |db: Database| {
        let key = KeyRow {
            id: "a".into(),
            content: "limited".into(),
            merchant: None,
            created: at(1),
            created_by: None,
            has_file: true,
            revoked: None,
        };
        let empty = db.keys_version().await.unwrap();
        db.store_key(&key).await.unwrap();
        let stored = db.keys_version().await.unwrap();
        assert!(
            db.revoke_key("a", at(2)).await.unwrap() && !db.revoke_key("b", at(2)).await.unwrap()
        );
        assert!(empty != stored && stored != db.keys_version().await.unwrap());
        db.store_key(&KeyRow { content: "unlimited".into(), ..key.clone() }).await.unwrap();
        assert_eq!(db.all_keys().await.unwrap(), [KeyRow { revoked: Some(at(2)), ..key }]);
        assert_eq!(db.keys_after(None, "", 9).await.unwrap(), []);
    });
}

#[test]
fn invitations_codes_attempts_sessions_and_acts_keep_their_limits() {
    crate::on_both(async |db: Database| {
        let invitation = Invitation { hash: "link".into(), until: at(10) };
        assert_eq!(winners(|| db.add_person("p", "ann", "viewer", &invitation)).await, 1);
        assert!(db.invited_person("link", at(10)).await.unwrap().is_none());
        let ann = db.invited_person("link", at(9)).await.unwrap().unwrap();
        let credentials = Credentials { password_hash: "hash".into(), code_secret: vec![1] };
        assert_eq!(winners(|| db.enrol_person("link", &credentials, 7)).await, 1);
        for (step, expected) in [(7, 0), (9, 1), (8, 0)] {
            assert_eq!(winners(|| db.use_code(&ann, step)).await, expected);
        }
        for (since, expected) in [(0, 5), (10, 0), (11, 5)] {
            assert_eq!(
                winners(|| db.count_sign_in("p", 5, at(since), at(since + 10))).await,
                expected
            );
        }

        let open = async |after| {
            Vec::from_iter(db.sessions(at(after)).await.unwrap().into_iter().map(|it| it.hash))
        };
        for (hash, time) in [("a", 1), ("b", 2), ("c", 3)] {
            db.open_session(&ann, hash, "token", at(time), 2).await.unwrap();
        }
        assert_eq!(open(0).await.len(), 2);
        db.touch_session("b", at(5)).await.unwrap();
        assert_eq!(open(4).await, ["b"]);
        db.set_person_rights("p", "admin").await.unwrap();
        db.open_session(&ann, "begun before the change", "token", at(6), 2).await.unwrap();
        assert!(open(0).await.is_empty());
        db.remove_person("p", at(7)).await.unwrap();
        assert!(db.add_person("p", "ann", "viewer", &invitation).await.unwrap());
        assert!(db.person("p").await.unwrap().unwrap().credentials.is_none());

        for (time, actor, subject) in [(9, "ann", ""), (16, "ann", "a\0b"), (300, "bob", "ann")] {
            db.log_act(at(time), actor, "act", subject).await.unwrap();
        }
        db.prune_acts(at(16)).await.unwrap();
        assert_eq!(db.erase_from_acts("ann").await.unwrap(), 2);
        let acts = db.acts(None, None, 9).await.unwrap();
        let texts = Vec::from_iter(acts.iter().map(|it| (it.actor.as_str(), it.subject.as_str())));
        assert_eq!(texts, [("bob", "(erased)"), ("(erased)", "a b")]);
        assert_eq!(db.acts(None, Some(&acts[0].id), 9).await.unwrap(), acts[1..]);
    });
}

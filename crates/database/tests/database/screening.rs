//! The queue of screening.

use tributary_database::names::{Erasure, NewName};
use tributary_database::screening::{Hit, HitId, HitState, Listed};
use tributary_database::{Database, Decision};
use tributary_types::{InstitutionId, TimeMs};

#[test]
fn a_pair_is_queued_once_decided_by_one_person_and_erased_with_its_customer() {
    crate::on_both(async |db: Database| {
        let (institution, ann) = (InstitutionId::new(1), NewName::customer("ann".parse().unwrap()));
        let key = ann.key(institution);
        db.add_names(institution, &[ann]).await.unwrap();
        let hit = |entry: u8| {
            let (name, main_name, kind, programs, remarks) = Default::default();
            Hit {
                id: HitId::of(Some(key), Some("ann"), "Ann '?", &[entry; 32]),
                profile: Some(key),
                customer: Some("ann".to_owned()),
                name: Some("Ann '?".to_owned()),
                listed: Listed { entry: 7, name, main_name, kind, programs, remarks },
                score: 90,
                found: TimeMs::new(entry.into()),
                state: HitState::Open,
                decision: None,
            }
        };
        let by = |name: &str| Decision {
            time: TimeMs::new(5),
            by: name.to_owned(),
            reason: "why".parse().unwrap(),
        };
        let (id, eve, sam) = (hit(1).id, by("eve"), by("sam"));
        assert_eq!(db.add_hits(&[hit(1)]).await.unwrap(), [hit(1)]);
        let dismissed = db.decide_hit(&id, HitState::Dismissed, &eve).await.unwrap().unwrap();
        assert_eq!(
            (dismissed.state, dismissed.decision.as_ref()),
            (HitState::Dismissed, Some(&eve))
        );
        assert_eq!(
            db.decide_hit(&id, HitState::Confirmed, &sam).await.unwrap().unwrap(),
            dismissed
        );

        assert!(db.add_hits(&[hit(1), hit(2), hit(2)]).await.unwrap().contains(&dismissed));
        assert_eq!(db.hits(Some(HitState::Open), None, 9).await.unwrap(), [hit(2)]);
        assert_eq!(db.hits(None, Some(&hit(2).id), 9).await.unwrap(), [dismissed]);
        db.decide_hit(&id, HitState::Open, &sam).await.unwrap();
        assert_eq!(db.open_hit_count().await.unwrap(), 2);

        db.erase_profile(key, Erasure::All).await.unwrap();
        assert_eq!(db.erase_from_acts("sam").await.unwrap(), 1);
        let erased = db.hit(&id).await.unwrap().unwrap();
        let decision = erased.decision.unwrap();
        assert_eq!((erased.name, erased.customer), (None, None));
        assert_eq!([&decision.by, decision.reason.as_str()], ["(erased)"; 2]);
    });
}

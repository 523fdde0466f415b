//! The queue of screening.

use tributary_database::names::{Erasure, NewName, ProfileKey};
use tributary_database::screening::{Hit, HitId, HitState, Listed};
use tributary_database::stops::{Freeze, Freezes, FrozenBy, Stop, UnderReview};
use tributary_database::{Database, Decision};
use tributary_types::{InstitutionId, TimeMs};

fn hit_of(key: ProfileKey, entry: u8) -> Hit {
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
}

#[test]
fn a_pair_is_queued_once_decided_by_one_person_and_erased_with_its_customer() {
    crate::on_both(async |db: Database| {
        let (institution, ann) = (InstitutionId::new(1), NewName::customer("ann".parse().unwrap()));
        let key = ann.key(institution);
        db.add_names(institution, &[ann]).await.unwrap();
        let hit = |entry: u8| hit_of(key, entry);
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

#[test]
fn each_edition_gets_every_name_and_every_change() {
    crate::on_both(async |db: Database| {
        let (institution, name) = (InstitutionId::new(1), "ann".parse().unwrap());
        let names = [NewName::customer(name), NewName::merchant(name)];
        let keys = names.each_ref().map(|it| it.key(institution));
        db.add_names(institution, &names).await.unwrap();
        let drain = async |digest: &str| {
            let mut all = Vec::new();
            while db.screening_backlog(digest).await.unwrap() > 0 {
                let batch = db.screening_batch(digest).await.unwrap();
                all.extend(batch.profiles.iter().map(|it| it.0));
                db.finish_screening_batch(digest, &batch).await.unwrap();
            }
            all
        };
        for (digest, day, expected) in
            [("a", 1, &keys[..]), ("b", 2, &keys[..]), ("a", 3, &keys[..0])]
        {
            db.announce_edition(digest, TimeMs::new(day)).await.unwrap();
            assert_eq!(drain(digest).await, expected);
        }
        db.erase_profile(keys[0], Erasure::DisplayName).await.unwrap();
        let overtaken = db.screening_batch("a").await.unwrap();
        db.erase_profile(keys[0], Erasure::All).await.unwrap();
        db.finish_screening_batch("a", &overtaken).await.unwrap();
        assert_eq!([drain("a").await, drain("b").await], [[keys[0]]; 2]);
        db.retire_edition("b").await.unwrap();
        let left = db.editions().await.unwrap();
        assert_eq!((left.len(), left[0].published), (1, TimeMs::new(3)));

        assert!(!db.switch_screening_off().await.unwrap());
        db.retire_edition("a").await.unwrap();
        assert!(db.is_screening_on().await.unwrap(), "an outage has switched it off");
        assert!(db.switch_screening_off().await.unwrap());
        assert!(!db.is_screening_on().await.unwrap());
    });
}

#[test]
fn a_stop_outlasts_an_erasure_and_another_freeze_takes_the_lift_away() {
    crate::on_both(async |db: Database| {
        let (institution, ann) = (InstitutionId::new(1), NewName::customer("ann".parse().unwrap()));
        let key = ann.key(institution);
        let read = [(key, db.open_profile(key, &ann, Default::default()).await.unwrap())];
        let stop = |entry: u8, transfer: Option<&str>| Stop {
            hit: hit_of(key, entry),
            account: key,
            id: None,
            transfer: transfer.map(str::to_owned),
        };
        let stops = [stop(1, None), stop(1, Some("u")), stop(1, None)];
        assert!(db.add_stops(&stops, &read).await.unwrap());
        assert!(!db.add_stops(&stops, &read).await.unwrap());
        let id = &stops[0].hit.id;
        assert_eq!(db.stops_of_hit(id, 9).await.unwrap(), [None, Some("u".to_owned())]);
        assert_eq!(db.check_erasure(key.as_id()).await.unwrap(), Err(UnderReview));
        assert_eq!(db.freezes(Freezes::Unsettled, None, 9).await.unwrap(), [key]);

        let row = async || db.freeze_of(key).await.unwrap().unwrap();
        let own = Freeze { owner: FrozenBy::Screening, ..row().await };
        assert!(db.replace_freeze(&own).await.unwrap());
        let stale = row().await;
        db.note_other_freeze(key).await.unwrap();
        assert!(!db.replace_freeze(&stale).await.unwrap());
        assert_eq!(row().await.owner, FrozenBy::Others);

        db.erase_profile(key, Erasure::All).await.unwrap();
        db.add_stops(&[stop(2, Some("v"))], &read).await.unwrap();
        assert_eq!(db.hit(&hit_of(key, 2).id).await.unwrap().unwrap().name, None);
        assert_eq!(db.check_erasure(key.as_id()).await.unwrap(), Ok(()));
        assert_eq!(db.freezes(Freezes::Stopped, None, 9).await.unwrap(), [key]);
        assert!(db.freezes(Freezes::Stopped, Some(key), 9).await.unwrap().is_empty());

        let decision =
            Decision { time: TimeMs::new(5), by: "eve".to_owned(), reason: "why".parse().unwrap() };
        db.decide_hit(id, HitState::Dismissed, &decision).await.unwrap();
        assert!(!row().await.is_stopped);
        assert_eq!(db.transfer_states(key, "u").await.unwrap(), [HitState::Dismissed]);
    });
}

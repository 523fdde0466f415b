//! Profiles: which writer wins, what an erasure leaves, and the search.

use std::collections::BTreeSet;
use std::path::Path;

use tributary_database::Database;
use tributary_database::names::{
    Change, Erasure, FileId, Filter, NewName, Profile, ProfileKey, account_of, erasure_mark,
};
use tributary_database::texts::Metadata;
use tributary_types::{AccountClass, AccountId, InstitutionId, Slot};

const OWN: InstitutionId = InstitutionId::new(1);

#[test]
fn profiles_are_stored_found_and_erased() {
    crate::on_both(async |db: Database| {
        only_a_change_replaces_texts(&db).await;
        only_changed_lines_of_a_file_count(&db).await;
        an_erasure_takes_both_copies_of_a_line(&db).await;
        a_search_has_each_match_once(&db).await;
    });
}

fn new(text: &str) -> NewName {
    let (name, display_name) = account_of(text).unwrap();
    NewName { is_merchant: false, name, display_name }
}

fn id(text: &str) -> AccountId {
    AccountId::named(AccountClass::User, OWN, &new(text).name, Slot::new(77).unwrap())
}

fn texts(display_name: &str, tier: &str) -> Change {
    let metadata = Metadata::of_pairs([("tier".to_owned(), tier.to_owned())]).unwrap();
    Change {
        display_name: Some(Some(display_name.to_owned())),
        metadata: Some(metadata),
        ..Change::default()
    }
}

async fn read(db: &Database, text: &str) -> Profile {
    db.profiles(&[id(text)]).await.unwrap().get(id(text)).unwrap().clone()
}

async fn take(db: &Database, file: &str, name: &str, text: &str) {
    let line = (name.parse().unwrap(), text.to_owned());
    db.take_lines(OWN, FileId::of(Path::new(file)), &[line]).await.unwrap();
}

async fn count(
    db: &Database,
    class: AccountClass,
    text: Option<&str>,
    tier: Option<&str>,
) -> usize {
    let metadata = tier.map(|it| ("tier".to_owned(), it.to_owned()));
    let filter = Filter { text: text.map(str::to_owned), metadata, has_display_name: false };
    let (mut all, mut next) = (BTreeSet::new(), Some(None));
    while let Some(after) = next {
        let page = db.search_profiles(class, &filter, after, 2).await.unwrap();
        assert!(page.found.iter().all(|it| all.insert(it.0)));
        next = page.next.map(Some);
    }
    all.len()
}

async fn only_a_change_replaces_texts(db: &Database) {
    let (ann, key) = (new("Ann Lee"), ProfileKey::of(id("Ann Lee")));
    let switch = Change { sees_customers: Some(true), ..Change::default() };
    db.change_profile(id("Ann Lee"), None, switch).await.unwrap();
    let first = db.open_profile(key, &ann, texts("Ann", "gold")).await.unwrap();
    assert_eq!((first.name_as_sent(), first.label()), (Some("Ann Lee"), Some("Ann")));
    assert_eq!(db.open_profile(key, &ann, texts("Other", "tin")).await.unwrap(), first);
    db.add_names(OWN, &[ann.clone(), ann.clone()]).await.unwrap();
    assert_eq!(read(db, "Ann Lee").await, first);

    db.change_profile(id("Ann Lee"), None, texts("Annie", "tin")).await.unwrap();
    for (tier, found) in [("gold", 0), ("tin", 1)] {
        assert_eq!(count(db, AccountClass::User, None, Some(tier)).await, found);
    }
    db.erase_profile(key, Erasure::All).await.unwrap();
    db.add_names(OWN, &[new("Ann Lee")]).await.unwrap();
    take(db, "a", ann.name.as_str(), "Ann Lee").await;
    let erased = db.open_profile(key, &ann, texts("Ann", "gold")).await.unwrap();
    assert_eq!((erased.label(), &erased.metadata), (None, &None));
    assert_eq!(count(db, AccountClass::Hf, Some("ann"), None).await, 0);
}

async fn only_changed_lines_of_a_file_count(db: &Database) {
    take(db, "a", "bob", "Bob").await;
    db.change_profile(id("bob"), None, texts("Robert", "tin")).await.unwrap();
    for (file, line, shown) in [
        ("a", "Bob", Some("Robert")),
        ("b", "Bobby", Some("Robert")),
        ("a", "Rob", Some("Rob")),
        ("a", "Bob", Some("Bob")),
        ("b", "", None),
        ("a", "Back", None),
        ("b", "Back", None),
    ] {
        take(db, file, "bob", line).await;
        assert_eq!(read(db, "bob").await.display_name.as_deref(), shown, "{file}: {line}");
    }
}

async fn an_erasure_takes_both_copies_of_a_line(db: &Database) {
    for (name, text, found) in
        [("cy", "Cyrus", 1), (erasure_mark(ProfileKey::of(id("cy"))).as_str(), "", 0)]
    {
        take(db, "a", name, text).await;
        for class in [AccountClass::User, AccountClass::Hf] {
            assert_eq!(count(db, class, Some("cy"), None).await, found);
        }
    }
}

async fn a_search_has_each_match_once(db: &Database) {
    let names: Vec<_> = (0..1_100).map(|number| new(&format!("ZOË {number}%"))).collect();
    db.add_names(OWN, &names).await.unwrap();
    for number in 0..5 {
        let name = format!("ZOË {number}%");
        db.change_profile(id(&name), None, texts(&name, "lead")).await.unwrap();
    }
    for (text, tier, found) in [
        (Some("zoË 99"), None, 11),
        (Some(" 99%"), None, 1),
        (Some("zo_"), None, 0),
        (Some("!\0"), None, 0),
        (None, Some("lead"), 5),
        (Some("3"), Some("lead"), 1),
    ] {
        assert_eq!(count(db, AccountClass::User, text, tier).await, found, "{text:?} {tier:?}");
    }
}

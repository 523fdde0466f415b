//! A directory and a real S3 server keep the same promises.

use std::time::Duration;

use tributary_objects::{Listed, ObjectStore};

use crate::cluster::{s3_server, scratch, wait_until};

fn open(location: &str) -> ObjectStore {
    ObjectStore::open(&location.parse().expect("a location")).expect("it opens")
}

fn check(store: &ObjectStore) {
    assert_eq!(store.get("a/1"), Ok(None));
    assert_eq!(store.get_range("a/1", 0..1), Ok(None));
    assert_eq!(store.size("a/1"), Ok(None));
    assert_eq!(store.list(""), Ok(vec![]));
    assert_eq!(store.put_new("a/1", "first"), Ok(true));
    assert_eq!(store.put_new("a/1", "second"), Ok(false));
    assert_eq!(store.get("a/1"), Ok(Some("first".into())));
    assert_eq!(store.put("a/1", "replaced"), Ok(()));
    assert_eq!(store.get_range("a/1", 2..7), Ok(Some("place".into())));
    assert_eq!(store.size("a/1"), Ok(Some(8)));
    for range in [2..9, 8..9, 3..3] {
        assert!(store.get_range("a/1", range.clone()).is_err(), "{range:?}");
    }
    assert_eq!(store.put("a/day=1/2.parquet", "x"), Ok(()));
    assert_eq!(store.put("ab/3", "y"), Ok(()));
    let listed = |name: &str, bytes| Listed { name: name.to_owned(), bytes };
    assert_eq!(store.list("a"), Ok(vec![listed("a/1", 8), listed("a/day=1/2.parquet", 1)]));
    for _ in 0..2 {
        assert_eq!(store.delete("a/1"), Ok(()));
    }
    assert_eq!(store.list(""), Ok(vec![listed("a/day=1/2.parquet", 1), listed("ab/3", 1)]));
    for name in ["", "../a", "/a", "a//b", "a/.hidden", "a b"] {
        assert!(store.get(name).is_err_and(|it| it.reason.contains("is no name")), "{name}");
    }
    let winners = std::thread::scope(|scope| {
        let writers: Vec<_> = (0..8).map(|_| scope.spawn(|| store.put_new("race", "x"))).collect();
        writers
            .into_iter()
            .map(|it| it.join().expect("no panic"))
            .filter(|it| *it == Ok(true))
            .count()
    });
    assert_eq!(winners, 1);
}

#[test]
fn a_directory_keeps_the_promises_of_a_store() {
    let folder = scratch();
    check(&open(folder.path().join("new").to_str().unwrap()));
}

#[test]
fn a_bucket_keeps_them_too_and_nothing_seems_absent_while_it_is_down() {
    let Some(server) = s3_server() else { return };
    let location = server.location("some/prefix");
    let store = open(&location);
    check(&store);
    assert!(open(&location.replacen("tributary", "missing", 1)).get("a").is_err());
    server.kill();
    let error = store.get("ab/3").unwrap_err().to_string();
    assert!(error.starts_with("s3://tributary/some/prefix/ab/3: "), "{error}");
    assert!(store.size("none").is_err() && store.list("").is_err());
    server.start();
    wait_until("the object is back", Duration::from_secs(60), || {
        store.get("ab/3").is_ok_and(|content| content.unwrap() == "y")
    });
}

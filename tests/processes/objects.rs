//! A directory and a real S3 server keep the same promises.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use tributary_objects::{Listed, ObjectStore};
use tributary_warehouse::{Scope, Writer};

use crate::backup::Vault;
use crate::cluster::{Cluster, s3_server, scratch, wait_until};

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
    assert_eq!(open(&location).has_conditional_writes(), Ok(true), "the probe exists already");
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

/// An empty bucket that accepts every write. Returns its location, and the first lines of the writes.
fn careless_bucket(keys: &Path) -> (String, Receiver<String>) {
    std::fs::write(keys, "access_key_id = 'a'\nsecret_access_key = 'b'").expect("written");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, (sender, writes)) = (listener.local_addr().expect("bound"), mpsc::channel());
    std::thread::spawn(move || -> anyhow::Result<()> {
        loop {
            let mut stream = BufReader::new(listener.accept()?.0);
            let lines = stream.by_ref().lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
            let length = head.iter().find_map(|it| it.strip_prefix("content-length: "));
            stream.read_exact(&mut vec![0; length.unwrap_or("0").parse()?])?;
            let (status, body) = match &head[0] {
                line if line.contains("list-type") => (200, "<ListBucketResult/>"),
                line if line.starts_with("GET") || line.starts_with("HEAD") => (404, ""),
                line => sender.send(line.clone()).map(|()| (200, ""))?,
            };
            let reply = format!("HTTP/1.0 {status} \r\nETag: \"1\"\r\n\r\n{body}");
            stream.get_mut().write_all(reply.as_bytes())?;
        }
    });
    (format!("s3://b/p?endpoint=http://{address}&credentials={}", keys.display()), writes)
}

#[test]
fn a_bucket_that_ignores_conditional_writes_is_refused_before_the_first_write() {
    const REASON: &str = "ignores conditional writes";
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let vault = Vault::new(&cluster);
    let (location, writes) = careless_bucket(&vault.path("s3.toml"));
    for verb in ["create", "create --follow"] {
        cluster.says(&vault.line(verb, &location), 1, &[REASON]);
    }
    let client = tributary_client::ClientConfig::load(&cluster.path().join("client.toml")).unwrap();
    let warehouse = Writer::open(open(&location), &client.genesis, Scope::Cluster);
    assert!(warehouse.is_err_and(|it| it.to_string().contains(REASON)));
    // Packs are written only in this way.
    assert!(open(&location).put_new("a", "x").is_err_and(|it| it.reason.contains(REASON)));
    let mut written: Vec<_> = writes.try_iter().collect();
    written.dedup();
    assert_eq!(written, ["PUT /b/p/.conditional-write-probe HTTP/1.1"]);
    // Alerts need no conditional writes.
    assert_eq!(open(&location).put("a", "x"), Ok(()));
}

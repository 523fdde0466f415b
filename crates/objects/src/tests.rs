//! What a bucket and a metadata service are sent. Both are stand-ins on loopback.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use object_store::aws::AmazonS3ConfigKey;

use crate::{Location, ObjectStore, access};

/// Answers requests without a body in this order. Returns its URL, and the heads of the requests.
fn stand_in(replies: Vec<(u16, &'static str)>) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, (sender, heads)) = (listener.local_addr().expect("bound"), mpsc::channel());
    std::thread::spawn(move || {
        for (status, body) in replies {
            let (mut stream, _) = listener.accept().expect("a client");
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
            sender.send(head.join("\n")).expect("the test runs");
            let reply = format!("HTTP/1.0 {status} \r\nETag: \"1\"\r\n\r\n{body}");
            stream.write_all(reply.as_bytes()).expect("written");
        }
    });
    (format!("http://{address}"), heads)
}

#[test]
fn a_store_follows_new_credentials_and_outlasts_throttling() {
    let statuses = [200, 200, 200, 503, 503, 503, 503, 503, 503, 200, 403];
    let (url, heads) = stand_in(statuses.map(|it| (it, "")).into());
    let file = tempfile::NamedTempFile::new().unwrap();
    let write = |token: &str| {
        let keys = format!("access_key_id = 'a'\nsecret_access_key = 'b'\nsession_token = {token}");
        std::fs::write(file.path(), keys).unwrap();
    };
    write("'old'");
    let place =
        format!("s3://b?endpoint={url}&checksum=true&credentials={}", file.path().display());
    let store = ObjectStore::open(&place.parse().unwrap()).unwrap();
    for (written, sent) in [("'old'", "token: old"), ("'new'", "token: new"), ("'", "token: new")] {
        write(written);
        store.put("a", "").unwrap();
        let head = heads.recv().unwrap();
        assert!(head.contains(sent) && head.contains("x-amz-checksum-sha256: "), "{head}");
    }
    assert!(store.delete("a").unwrap_err().reason.contains("code: 503"));
    assert!(heads.recv().unwrap().starts_with("DELETE /b/a "));
    let store = ObjectStore { has_given_up: Default::default(), ..store };
    let store = store.with_patience(Duration::from_secs(60));
    assert_eq!(store.delete("a"), Ok(()));
    assert!(store.delete("a").unwrap_err().reason.contains("code: 403"));
}

#[test]
fn a_role_is_fetched_only_from_the_named_service() {
    let keys = r#"{"AccessKeyId": "a", "SecretAccessKey": "b", "Token": "lent",
        "Expiration": "2100-01-01T00:00:00Z"}"#;
    let (url, heads) = stand_in(vec![(200, "session"), (200, "name"), (200, keys), (200, "")]);
    let place = |rest: &str| format!("s3://b?endpoint={url}&{rest}").parse::<Location>().unwrap();
    // A builder contacts nothing.
    let service = |rest: &str| {
        let Location::Bucket(bucket) = place(rest) else { panic!("no bucket") };
        access::builder(&bucket).map(|it| it.get_config_value(&AmazonS3ConfigKey::MetadataEndpoint))
    };
    for (rest, said) in
        [("role=ec2", "together"), ("role=x", "one of"), ("role=ecs&credentials=a", "either")]
    {
        assert!(service(rest).unwrap_err().contains(said), "{rest}");
    }
    let role = format!("role=ec2&metadata={url}");
    assert_eq!(service(&role), Ok(Some(url.clone())), "no request may leave loopback");
    ObjectStore::open(&place(&role)).unwrap().put("a", "").unwrap();
    let head = heads.try_iter().last().unwrap();
    assert!(head.contains("token: lent") && !head.contains("checksum"), "{head}");
}

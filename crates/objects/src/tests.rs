//! What a bucket and a metadata service are sent. Both are stand-ins on loopback.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use object_store::aws::AmazonS3ConfigKey;
use object_store::{Certificate, ClientOptions};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::{Location, ObjectStore, access};

const LENT_JSON: &str = r#"{"AccessKeyId": "a", "SecretAccessKey": "b", "Token": "lent",
    "Expiration": "2100-01-01T00:00:00Z"}"#;
const LENT_XML: &str = "<Response><AssumeRoleWithWebIdentityResult><Credentials>\
    <AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey>\
    <SessionToken>lent</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>\
    </Credentials></AssumeRoleWithWebIdentityResult></Response>";

/// Answers requests without a body in this order. Returns its URL, and the heads of the requests.
fn stand_in(replies: Vec<(u16, &'static str)>) -> (String, Receiver<String>) {
    stand_in_over("http", |stream| stream, replies)
}

fn stand_in_over<S: Read + Write>(
    scheme: &str,
    wrap: impl Fn(TcpStream) -> S + Send + 'static,
    replies: Vec<(u16, &'static str)>,
) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let (address, (sender, heads)) = (listener.local_addr().expect("bound"), mpsc::channel());
    std::thread::spawn(move || {
        for (status, body) in replies {
            let mut stream = wrap(listener.accept().expect("a client").0);
            let lines = BufReader::new(&mut stream).lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|it| !it.is_empty()).collect();
            sender.send(head.join("\n")).expect("the test runs");
            let fields = format!("ETag: \"1\"\r\nContent-Length: {}", body.len());
            let reply = format!("HTTP/1.0 {status} \r\n{fields}\r\n\r\n{body}");
            stream.write_all(reply.as_bytes()).expect("written");
        }
    });
    (format!("{scheme}://{address}"), heads)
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
fn a_demand_for_a_checksum_names_the_option() {
    let (url, _heads) = stand_in(vec![(400, "Content-MD5 is required")]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "access_key_id = 'a'\nsecret_access_key = 'b'").unwrap();
    let place = format!("s3://b?endpoint={url}&credentials={}", file.path().display());
    let store = ObjectStore::open(&place.parse().unwrap()).unwrap();
    assert!(store.put("a", "").unwrap_err().reason.contains("checksum=true"));
}

#[test]
fn a_role_is_fetched_only_from_the_named_service() {
    let (url, heads) = stand_in(vec![(200, "session"), (200, "name"), (200, LENT_JSON), (200, "")]);
    let place = |rest: &str| format!("s3://b?endpoint={url}&{rest}").parse::<Location>().unwrap();
    // A builder contacts nothing.
    let service = |rest: &str| {
        let Location::Bucket(bucket) = place(rest) else { panic!("no bucket") };
        access::builder(&bucket, |_| None)
            .map(|it| it.get_config_value(&AmazonS3ConfigKey::MetadataEndpoint))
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

/// `ecs` is left out, because `object_store` has its address built in.
#[test]
fn a_pod_trades_its_token_for_credentials() {
    if !tributary_testing::needs::has_program("openssl") {
        return;
    }
    drop(rustls::crypto::ring::default_provider().install_default());
    let request = "req -x509 -newkey ed25519 -nodes -keyout - -subj /CN=sts \
        -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
    let pem = Command::new("openssl").args(request.split_whitespace()).output().unwrap().stdout;
    let own = CertificateDer::from_pem_slice(&pem).unwrap();
    let key = PrivateKeyDer::from_pem_slice(&pem).unwrap();
    let tls = ServerConfig::builder().with_no_client_auth();
    let tls = Arc::new(tls.with_single_cert(vec![own.clone()], key).unwrap());
    let wrap = move |it| StreamOwned::new(ServerConnection::new(Arc::clone(&tls)).unwrap(), it);
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(token.path(), "of-the-pod").unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let eks = ["aws_container_credentials_full_uri", "aws_container_authorization_token_file"];
    let web = ["aws_endpoint_url_sts", "aws_web_identity_token_file", "aws_role_arn"];
    for (role, names, (url, heads)) in [
        ("eks", &eks[..], stand_in(vec![(200, LENT_JSON)])),
        ("web-identity", &web[..], stand_in_over("https", wrap, vec![(200, LENT_XML)])),
    ] {
        let place = format!("s3://b?role={role}").parse::<Location>().unwrap();
        let Location::Bucket(bucket) = place else { panic!("no bucket") };
        assert!(access::builder(&bucket, |_| None).unwrap_err().contains("to be set"));
        let values = [url.as_str(), token.path().to_str().unwrap(), "arn"];
        let variable = |name: &str| {
            names
                .iter()
                .position(|it| it.eq_ignore_ascii_case(name))
                .map(|at| values[at].to_owned())
        };
        // The environment's proxy is not used, and any other address would lead to the stand-in.
        let options = ClientOptions::new()
            .with_proxy_url(&url)
            .with_proxy_excludes("127.0.0.1")
            .with_root_certificate(Certificate::from_der(&own).unwrap());
        let builder = access::builder(&bucket, variable).unwrap().with_client_options(options);
        for name in names {
            let set = builder.get_config_value(&name.parse().unwrap());
            assert_eq!(set, variable(name), "no request may leave loopback");
        }
        let client = builder.with_metadata_endpoint(&url).with_bucket_name("b").build().unwrap();
        let lent = runtime.block_on(client.credentials().get_credential()).unwrap();
        assert_eq!(lent.token.as_deref(), Some("lent"));
        assert!(heads.recv().unwrap().contains("of-the-pod"), "{role}");
    }
}

//! Revocations close open connections, spread over links, and stay in a file.

use tributary_transport::{
    Credentials, Endpoint, Listener, RequestError, Revocation, RevocationFile, Role, UnixSockets,
};

use crate::NODE;
use crate::harness::{
    Authority, NEVER_ANSWERED, Recorder, WAYS, eventually, link, listen, listen_with,
    request_under_way,
};

async fn announce(authority: &Authority, listener: &Listener, revocation: &Revocation) {
    let endpoint = Endpoint::client(&authority.credentials(Role::Auditor, "operator")).unwrap();
    endpoint.announce(listener.local_addr().unwrap(), &NODE, revocation).await.unwrap();
}

fn listen_as(credentials: &Credentials) -> Listener {
    let address = "127.0.0.1:0".parse().unwrap();
    Listener::bind(address, credentials, UnixSockets::On, Recorder::new("node/b")).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_client_loses_its_connection_and_a_new_key_of_its_name_works() {
    for way in WAYS {
        let authority = Authority::new();
        let (listener, recorder) = listen_with(&authority, way);
        let (stolen, revocation) = authority.revocable(Role::Relay, "r");
        let open = Endpoint::client(&stolen).unwrap().connect(listener.local_addr().unwrap(), NODE);
        let waiting = request_under_way(&open, &recorder, NEVER_ANSWERED).await;
        announce(&authority, &listener, &revocation).await;
        assert!(matches!(waiting.await.unwrap(), Err(RequestError::Lost(_))));
        let reason = "the certificate of tributary:relay/r is revoked";
        eventually("it is told why", || open.revoked().as_deref() == Some(reason)).await;
        assert!(!open.is_connected());
        link(&authority, &listener).request("hello").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_leaves_a_revoked_server_and_tells_the_next_one() {
    let authority = Authority::new();
    let (stolen, revocation) = authority.revocable(Role::Node, "b");
    let ((honest, _), revoked) = (listen(&authority), listen_as(&stolen));
    let endpoint = Endpoint::client(&authority.credentials(Role::Relay, "r")).unwrap();
    let connect = |to: &Listener| endpoint.connect(to.local_addr().unwrap(), NODE);
    let (_to_honest, to_revoked) = (connect(&honest), connect(&revoked));
    eventually("it connects", || to_revoked.is_connected()).await;
    announce(&authority, &honest, &revocation).await;
    eventually("it leaves", || to_revoked.revoked().is_some()).await;

    let late = authority.credentials(Role::Node, "c");
    let listener = listen_as(&late);
    let _to_late = connect(&listener);
    eventually("it tells", || !late.revocations().to_text().is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_confirmed_revocation_is_in_the_file_and_damage_is_noticed() {
    let (authority, directory) = (Authority::new(), tempfile::tempdir().unwrap());
    let path = directory.path().join("revocations");
    let start = || {
        let credentials = authority.credentials(Role::Node, "b");
        RevocationFile::open(path.clone(), credentials.revocations()).map(|it| (credentials, it))
    };
    let (credentials, file) = start().unwrap();
    tokio::spawn(file.run());
    let (_, revocation) = authority.revocable(Role::Relay, "r");
    announce(&authority, &listen_as(&credentials), &revocation).await;
    assert_eq!(start().unwrap().0.revocations().to_text().trim(), revocation.key().to_string());

    let whole = std::fs::read(&path).unwrap();
    for at in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[at] ^= 1;
        std::fs::write(&path, damaged).unwrap();
        assert!(start().unwrap_err().to_string().contains("is damaged"));
    }
}

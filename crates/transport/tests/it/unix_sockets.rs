//! UNIX sockets: peers on the same machine use them, and other processes cannot.

use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::{Instant, timeout};
use tributary_transport::{Endpoint, Expected, Listener, Role, RoleKind, UnixSockets, limits};

use crate::harness::{Authority, eventually, link, listen, listen_with};

/// Length of a question in bytes.
const QUESTION_BYTES: usize = 32;
/// Long enough for a busy machine, and until a process that is not a peer is disconnected.
const PATIENCE: Duration = limits::HANDSHAKE_WAIT.saturating_mul(4);
/// Set for a copy of this test program that runs as another user: the name of the listener's UNIX
/// socket.
const SOCKET_NAME: &str = "TRIBUTARY_TEST_DOORWAY";
/// A user id that nothing else here has.
const ANOTHER_USER: u32 = 54_321;
/// Printed by that program when it was disconnected.
const SENT_AWAY: &str = "the listener closed the socket";

fn taken(listener: &Listener) -> u64 {
    read(&listener.stats().shortcuts_taken)
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

fn socket_name(name: &str, port: u16) -> String {
    format!("\0tributary:node/{name}@{port}")
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_on_one_machine_use_unix_sockets_if_enabled() {
    let authority = Authority::new();
    for (shortcuts, expected) in [(UnixSockets::On, 1), (UnixSockets::Off, 0)] {
        let (listener, recorder) = listen_with(&authority, shortcuts);
        let endpoint = Endpoint::client(&authority.credentials(Role::Relay, "r")).unwrap();
        let address = listener.local_addr().unwrap();
        let link = endpoint.connect(address, Expected::any(RoleKind::Node));
        assert_eq!(link.request("hello").await.unwrap(), "node/a says hello");
        link.send("a message").unwrap();
        eventually("it arrives", || recorder.messages() == ["a message"]).await;
        assert_eq!(
            (taken(&listener), read(&endpoint.stats().shortcuts_taken)),
            (expected, expected)
        );
        assert_eq!(read(&listener.stats().connections_open), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unix_sockets_end_with_their_connection() {
    let authority = Authority::new();
    let (listener, recorder) = listen(&authority);
    let first = link(&authority, &listener);
    first.request("hello").await.unwrap();
    drop(first);
    let stats = listener.stats();
    eventually("the connection is closed", || read(&stats.connections_open) == 0).await;
    let refused = link(&authority, &listener);
    refused.request("hello").await.unwrap();
    refused.send(crate::harness::REFUSED_MESSAGE).unwrap();
    eventually("it is closed and takes another", || taken(&listener) == 3).await;
    assert_eq!(recorder.messages().len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_holds_the_socket_name_learns_nothing_and_quic_is_used() {
    let authority = Authority::new();
    // Only finds a free port.
    let (before, _) = listen(&authority);
    let address = before.local_addr().unwrap();
    before.shutdown().await;
    let squatted = socket_name("a", address.port());
    let squatter = loop {
        match UnixListener::bind(&squatted) {
            Ok(squatter) => break squatter,
            Err(_) => tokio::task::yield_now().await,
        }
    };
    let heard = tokio::spawn(async move {
        let mut heard = Vec::new();
        let (mut socket, _) = squatter.accept().await.unwrap();
        let mut question = [0; QUESTION_BYTES];
        socket.read_exact(&mut question).await.unwrap();
        socket.write_all(&question).await.unwrap();
        // Until the client disconnects.
        socket.read_to_end(&mut heard).await.unwrap();
        heard
    });
    let credentials = authority.credentials(Role::Node, "a");
    let recorder = crate::harness::Recorder::new("node/a");
    let listener = Listener::bind(address, &credentials, UnixSockets::On, recorder).unwrap();
    let link = link(&authority, &listener);
    assert_eq!(link.request("a secret").await.unwrap(), "node/a says a secret");
    assert_eq!(taken(&listener), 0);
    assert_eq!(timeout(PATIENCE, heard).await.unwrap().unwrap(), b"");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unix_socket_that_never_answers_delays_the_connection_briefly() {
    let authority = Authority::new();
    let (listener, _) = listen_with(&authority, UnixSockets::Off);
    let port = listener.local_addr().unwrap().port();
    let _silent = UnixListener::bind(socket_name("a", port)).unwrap();
    let (begin, link) = (Instant::now(), link(&authority, &listener));
    while link.request("hello").await.is_err() {}
    assert!(begin.elapsed() >= limits::SHORTCUT_WAIT, "the UNIX socket was not tried");
    assert_eq!(taken(&listener), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_with_an_unknown_question_are_disconnected() {
    let authority = Authority::new();
    let (listener, recorder) = listen(&authority);
    let socket_name = socket_name("a", listener.local_addr().unwrap().port());
    let mut strangers = Vec::new();
    for number in 0..limits::HANDSHAKES_MAX / 2 {
        let mut stranger = UnixStream::connect(&socket_name).await.unwrap();
        // Some send nothing, or only a part.
        let said = number % (QUESTION_BYTES + 1);
        stranger.write_all(&vec![u8::try_from(number % 251).unwrap(); said]).await.unwrap();
        strangers.push(stranger);
    }
    let link = link(&authority, &listener);
    link.request("hello").await.unwrap();
    assert_eq!(taken(&listener), 1, "beside them");
    for mut stranger in strangers {
        let mut heard = Vec::new();
        let read = timeout(PATIENCE, stranger.read_to_end(&mut heard)).await.unwrap();
        assert!(heard.is_empty(), "{read:?} {heard:?}");
    }
    assert_eq!((taken(&listener), recorder.requests()), (1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn processes_of_another_user_are_disconnected_at_once() {
    if let Ok(socket_name) = std::env::var(SOCKET_NAME) {
        return be_the_stranger(&format!("\0{socket_name}")).await;
    }
    if !tributary_testing::needs::has("root", rustix::process::geteuid().is_root()) {
        return;
    }
    let authority = Authority::new();
    let (listener, _) = listen(&authority);
    let port = listener.local_addr().unwrap().port();
    // A directory from which every user may run programs.
    let public = tempfile::tempdir().unwrap();
    let program = public.path().join("stranger");
    std::fs::copy(std::env::current_exe().unwrap(), &program).unwrap();
    for path in [public.path(), &program] {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let own_name = "unix_sockets::processes_of_another_user_are_disconnected_at_once";
    let stranger = tokio::task::spawn_blocking(move || {
        let mut command = Command::new(program);
        command.args(["--exact", own_name, "--nocapture"]).uid(ANOTHER_USER);
        command.env(SOCKET_NAME, socket_name("a", port).trim_start_matches('\0')).output()
    });
    let output = timeout(PATIENCE, stranger).await.unwrap().unwrap().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains(SENT_AWAY), "{output:?}");
    assert_eq!(taken(&listener), 0);
}

/// Connects and sends nothing. The listener must disconnect it at once, and not after the time that
/// processes of its own user have.
async fn be_the_stranger(socket_name: &str) {
    let mut socket = UnixStream::connect(socket_name).await.unwrap();
    let mut heard = Vec::new();
    let read = socket.read_to_end(&mut heard);
    timeout(limits::HANDSHAKE_WAIT / 2, read).await.unwrap().unwrap();
    assert!(heard.is_empty());
    println!("{SENT_AWAY}");
}

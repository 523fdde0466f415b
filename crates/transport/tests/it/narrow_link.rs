//! A connection over a link with delay, loss and little bandwidth.

use std::time::Duration;

use tributary_testnet::{Bottleneck, Conditions, Network};
use tributary_transport::{Endpoint, Expected, Role, RoleKind};

use crate::harness::{Authority, eventually, link, listen};

const BULK_MESSAGES: usize = 20;
const BULK_BYTES: usize = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn an_urgent_message_overtakes_bulk_data_which_does_not_flood_the_link() {
    let (authority, network) = (Authority::new(), Network::new(2, 1).unwrap());
    let round_trip = Duration::from_millis(20);
    let bottleneck = Some(Bottleneck { bytes_per_second: 1_250_000, queue: 2 * round_trip });
    network.set(Conditions { round_trip, loss: 0.01, bottleneck });
    let (listener, recorder) = listen(&authority);
    let address = network.proxy(0, 1, listener.local_addr().unwrap()).unwrap();
    let endpoint = Endpoint::client(&authority.credentials(Role::Node, "b")).unwrap();
    let link = endpoint.connect(address, Expected::any(RoleKind::Node));
    eventually("the link connects", || link.is_connected()).await;

    // Without acknowledgements the bulk data wait, however slow this test is.
    network.cut_direction(1, 0);
    (0..BULK_MESSAGES).for_each(|_| link.send(vec![b'x'; BULK_BYTES]).unwrap());
    link.send_urgent("heartbeat").unwrap();
    network.heal();
    for count in 0..=BULK_MESSAGES {
        eventually("the next message arrives", || recorder.messages().len() > count).await;
    }
    let place = recorder.messages().iter().position(|it| it == "heartbeat").unwrap();
    assert!(place < BULK_MESSAGES / 2, "{place}");
    let traffic = network.traffic(0, 1);
    assert!(traffic.overflow_bytes < traffic.passed_bytes / 5, "{traffic:?}");
}

#[tokio::test]
async fn an_urgent_message_arrives_over_a_unix_socket_too() {
    let authority = Authority::new();
    let (listener, recorder) = listen(&authority);
    let link = link(&authority, &listener);
    eventually("the link connects", || link.is_connected()).await;
    link.send_urgent("heartbeat").unwrap();
    eventually("it arrives", || recorder.messages() == ["heartbeat"]).await;
}

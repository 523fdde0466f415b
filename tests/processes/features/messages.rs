//! Messages from the operator to the bank bravo, which has two routers.

#![cfg(test)]

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::Signal;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tributary_client::messages::{
    BODY_BYTES_MAX, Message, MessageError, RepliedMessage, SignedMessage, Subscription, Topic,
};
use tributary_client::{Client, Credentials, InstitutionId, KeySignature, Signer, SigningKey};
use tributary_service::Topology;
use tributary_transport::messages::RouterLinks;
use tributary_transport::{Endpoint, Expected};
use tributary_wire::messages::MessageRequest;
use tributary_wire::router::RouterRequest;
use tributary_wire::{Canonical, encode};

use crate::cluster::{Cluster, shown, text};
use crate::holder::{Holder, page};
use crate::institutions::add_institution;

const OPERATOR: InstitutionId = InstitutionId::new(1);
const BRAVO: InstitutionId = InstitutionId::new(2);
const WAIT: Duration = Duration::from_secs(60);

fn topic() -> Topic {
    "invoices".parse().unwrap()
}

async fn send(client: &Client, body: &[u8]) -> Result<RepliedMessage, MessageError> {
    client.messages().send(client.messages().draft(BRAVO, topic(), body)).await
}

/// Bravo sends the body back.
async fn echo(client: &Client, subscription: &mut Subscription, body: &[u8]) {
    let answer = async {
        let incoming = subscription.next().await;
        let Message { from, body: received, .. } = incoming.message().clone();
        assert!(from == OPERATOR && received == body);
        match incoming.reply(received).await {
            // A router can bring the message just before its signal stops it. The sender must get the reply anyway.
            Err(MessageError::Unreachable(_)) => Ok(()),
            other => other,
        }
    };
    let replied = tokio::try_join!(send(client, body), answer).expect("a reply").0;
    assert!(replied.is_signed(client.cluster()) && replied.reply.reply.body == body);
}

/// Starts it, and makes both routers known to bravo's front-ends and to the operator's router.
fn second_router<'a>(cluster: &'a Cluster, first: &Holder) -> Holder<'a> {
    let folder = cluster.path().join("bravo-2");
    fs::create_dir(&folder).unwrap();
    let topology = Topology::load(&first.folder.join("topology.toml")).unwrap();
    let entry = topology.router("bravo").unwrap();
    let [quic, http] = [(); 2].map(|()| tributary_testnet::reserve_address().unwrap().to_string());
    for file in fs::read_dir(&first.folder)
        .unwrap()
        .map(|it| it.expect("a file"))
        .filter(|it| it.path().is_file())
    {
        let copy = folder.join(file.file_name());
        fs::copy(file.path(), &copy).unwrap();
        if copy.extension().is_some_and(|it| it == "toml") {
            let moved =
                fs::read_to_string(&copy).unwrap().replace(&entry.address.to_string(), &quic);
            fs::write(copy, moved.replace(&entry.http.to_string(), &http)).unwrap();
        }
    }
    let client = first.folder.join("client.toml");
    let both = fs::read_to_string(&client).unwrap().replace("']", &format!("', '{quic}']"));
    fs::write(client, both).unwrap();
    let all = fs::read_to_string(first.folder.join("topology.toml")).unwrap()
        + &format!(
            "[[router]]\nname = 'bravo-2'\ninstitution = 2\naddress = '{quic}'\nhttp = '{http}'\n"
        );
    let second = Holder::new(cluster, folder).with_router();
    fs::write(cluster.path().join("topology.toml"), all).unwrap();
    second
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_gets_a_signed_reply_or_a_clear_failure() {
    let cluster = Cluster::up(&["--chains", "1", "--replicas", "1", "--relays", "1"]);
    let (_, first) = add_institution(&cluster, "bravo", BRAVO.get());
    let operator = cluster.client().await.with_deadline(WAIT);
    cluster.says("messages send bravo invoices --text a", 1, &["no router of institution 2"]);
    let routers = [second_router(&cluster, &first), first];
    let (bravo, deadline) = (routers[1].client().await, Instant::now() + WAIT);
    while send(&operator, b"").await != Err(MessageError::NoSubscriber) {
        assert!(Instant::now() < deadline, "the router does not follow the topology");
    }
    the_commands_work(&cluster, &routers[1]);
    other_routers_can_forge_nothing(&cluster, &routers[1], &bravo).await;

    let mut subscription = bravo.messages().subscribe(&[topic()]).await.unwrap();
    echo(&operator, &mut subscription, &vec![255; BODY_BYTES_MAX]).await;
    let too_large = send(&operator, &vec![0; BODY_BYTES_MAX + 1]).await.unwrap_err();
    assert!(too_large.to_string().contains("at most 1048576"), "{too_large}");
    a_repetition_gets_the_first_reply(&operator, &mut subscription).await;

    // No node takes part.
    for node in ["hf-1", "shard-1"] {
        cluster.signal(node, Signal::SIGSTOP);
    }
    echo(&operator, &mut subscription, b"without nodes").await;
    for node in ["hf-1", "shard-1"] {
        cluster.signal(node, Signal::SIGCONT);
    }
    another_router_takes_over(&operator, &mut subscription, &routers).await;
    a_flood_is_refused_and_payments_go_on(&cluster, &operator, &bravo).await;
    assert!(page(&cluster, "router-1", "metrics").contains(r#"direction="sent",result="replied""#));
}

fn the_commands_work(cluster: &Cluster, bravo: &Holder) {
    let listen = ["messages", "listen", "news", "--reply", "booked", "--count", "1", "--cluster"];
    let mut listen = cluster.command(&[&listen[..], &[shown(&bravo.folder)]].concat());
    let mut listener = listen.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut log = BufReader::new(listener.stderr.take().unwrap()).lines();
    assert!(log.any(|line| line.unwrap() == "Listening."));
    let (body, evidence) = (cluster.path().join("invoice"), cluster.path().join("evidence.json"));
    fs::write(&body, "number 17").unwrap();
    let send = ["messages", "send", "bravo", "news", shown(&body), "--id", "17", "--wait", "60s"];
    assert_eq!(cluster.run(&[&send[..], &["--evidence", shown(&evidence)]].concat()), "booked");
    let printed = text(&listener.wait_with_output().unwrap().stdout);
    assert!(printed.starts_with(r#"{"id":"17","from":1,"to":2,"topic":"news","text":"number 17""#));

    let verify = format!("messages verify {}", shown(&evidence));
    bravo.says(&verify, 0, &["has sent the message 17 on news, and bravo has replied"]);
    let genuine = fs::read_to_string(&evidence).unwrap();
    for (from, to) in [("number 17", "number 18"), ("booked", "unpaid"), ("false", "true")] {
        fs::write(&evidence, genuine.replace(from, to)).unwrap();
        bravo.says(&verify, 1, &["a signature is wrong"]);
    }
    cluster.says("messages send zulu news --text a", 1, &["zulu"]);
    cluster.says("messages send bravo news --text a --wait 2m", 2, &["at most a minute"]);
}

/// The test connects to the operator's router with the certificate of bravo's.
async fn other_routers_can_forge_nothing(cluster: &Cluster, bravo: &Holder<'_>, client: &Client) {
    let [ca, certificate, key] =
        ["../ca/ca.pem", "router.pem", "router.key"].map(|it| bravo.folder.join(it));
    let endpoint = Endpoint::client(&Credentials::load(&ca, &certificate, &key).unwrap()).unwrap();
    let topology = Topology::load(&cluster.path().join("topology.toml")).unwrap();
    let link = endpoint.connect(topology.routers[0].address, Expected::router_of(OPERATOR));
    let (links, own) =
        (RouterLinks::new(vec![link]), Signer::open(&bravo.folder.join("seed")).unwrap());
    let (other, honest) = (
        Signer::from(SigningKey::from_seed([1; 32])),
        client.messages().draft(OPERATOR, topic(), b"a"),
    );
    for (key, message, body, reason) in [
        (&own, honest.clone(), b"a", "no program of that institution subscribes"),
        (&own, honest.clone(), b"b", "the signature is wrong"),
        (&other, honest.clone(), b"a", "is not registered for institution 2"),
        (&own, Message { from: OPERATOR, ..honest.clone() }, b"a", "of its own institution"),
        (&own, Message { to: BRAVO, ..honest.clone() }, b"a", "another institution than"),
    ] {
        let signature = key.sign(&message.signing_hash(client.cluster())).await.unwrap();
        let message = Message { body: body.into(), ..message };
        let message =
            SignedMessage { message, signature: KeySignature { key: key.public(), signature } };
        let deliver = |wait_ms| MessageRequest::Deliver { message: message.clone(), wait_ms };
        let error = links.pass_on(deliver, Instant::now() + WAIT).await.unwrap_err();
        assert!(error.to_string().contains(reason), "{error}");
    }
    let receive = MessageRequest::Receive { subscriber: 1, topics: vec![topic()], waits: false };
    for request in
        [RouterRequest::Message(Box::new(receive)), RouterRequest::Operate(Canonical(Vec::new()))]
    {
        let reply = text(&links.all()[0].request(encode(&request)).await.unwrap());
        assert!(reply.contains("a router ") && reply.contains(" only "), "{reply}");
    }
    let error = client.messages().send(Message { from: OPERATOR, ..honest }).await.unwrap_err();
    assert!(error.to_string().contains("in the name of its own"), "{error}");
}

async fn a_repetition_gets_the_first_reply(operator: &Client, subscription: &mut Subscription) {
    let (messages, drop_it) = (operator.messages(), async { drop(subscription.next().await) });
    let message = messages.draft(BRAVO, topic(), b"twice");
    assert_eq!(tokio::join!(messages.send(message.clone()), drop_it).0, Err(MessageError::Failed));
    let refuse = async { subscription.next().await.refuse("unknown").await.unwrap() };
    let first = tokio::join!(messages.send(message.clone()), refuse).0.unwrap();
    assert!(first.reply.reply.is_refusal);
    assert_eq!(messages.send(message).await, Ok(first));
}

async fn a_flood_is_refused_and_payments_go_on(
    cluster: &Cluster,
    operator: &Client,
    bravo: &Client,
) {
    let (topic, messages) = ("unread".parse().unwrap(), operator.messages());
    let _unread = bravo.messages().subscribe(&[topic]).await.unwrap();
    let hasty = operator.with_deadline(Duration::from_secs(1));
    // While `subscribe` waits for the dead router, the other one forgets the subscriber until it asks again.
    let (mut unanswered, deadline) = (Err(MessageError::NoSubscriber), Instant::now() + WAIT);
    while unanswered == Err(MessageError::NoSubscriber) && Instant::now() < deadline {
        unanswered = hasty.messages().send(messages.draft(BRAVO, topic, b"")).await;
    }
    assert_eq!(unanswered, Err(MessageError::Unanswered));
    let mut flood = JoinSet::new();
    for _ in 0..20 {
        let (client, large) =
            (operator.clone(), messages.draft(BRAVO, topic, vec![0; BODY_BYTES_MAX]));
        flood.spawn(async move { client.messages().send(large).await });
    }
    let first = flood.join_next().await.unwrap().unwrap();
    assert!(matches!(first, Err(MessageError::Overloaded { .. })), "{first:?}");
    cluster.says("accounts open ann --currency GBP", 0, &[]);
    cluster.says("pay issuer ann 1.00", 0, &[]);
}

async fn another_router_takes_over(
    operator: &Client,
    subscription: &mut Subscription,
    routers: &[Holder<'_>; 2],
) {
    for silent in routers {
        silent.signal_router(Signal::SIGSTOP);
        echo(operator, subscription, shown(&silent.folder).as_bytes()).await;
        silent.signal_router(Signal::SIGCONT);
    }
    // The router that has brought the last reply gets the next message, and dies with it.
    let answer = async {
        let incoming = subscription.next().await;
        assert_eq!(incoming.message().body, b"under way");
        routers[0].signal_router(Signal::SIGKILL);
        // This fails if the router is dead by now.
        drop(incoming.reply("once").await);
    };
    let (replied, ()) = tokio::join!(send(operator, b"under way"), answer);
    assert_eq!(replied.unwrap().reply.reply.body, b"once");
    echo(operator, subscription, b"the next one").await;
}

//! People sign in at two gateways of one PostgreSQL.

use std::time::Duration;

use ring::hmac;
use tributary_client::wall_clock;

use super::{Api, Reply};
use crate::cluster::{Cluster, SMALL, wait_until};

const WAIT: Duration = Duration::from_secs(60);
const PASSWORD: &str = "correct-horse-battery";
/// The secret of RFC 6238's examples, and its base 32.
const SECRET: (&[u8], &str) = (b"12345678901234567890", "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ");

/// The code of a half minute from now on, without the gateway's library.
fn code(ahead: u64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, SECRET.0);
    let tag = hmac::sign(&key, &(wall_clock().get() / 30_000 + ahead).to_be_bytes());
    let bytes = tag.as_ref()[usize::from(tag.as_ref()[19] & 15)..].first_chunk().unwrap();
    format!("{:06}", (u32::from_be_bytes(*bytes) & 0x7fff_ffff) % 1_000_000)
}

fn gateway(cluster: &Cluster) -> Api {
    let mut api = Api::start(cluster, &[]);
    let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    api.agent = agent.max_redirects(0).build().into();
    api
}

fn page(api: &Api, cookie: &str, path: &str) -> Reply {
    api.send("GET", &format!("/app/{path}"), &[("cookie", cookie)], "")
}

fn form(api: &Api, cookie: &str, path: &str, fields: &str) -> Reply {
    api.send("POST", &format!("/app/{path}"), &[("cookie", cookie)], fields)
}

#[track_caller]
fn cookie(reply: &Reply) -> String {
    assert_eq!(reply.status, 303, "{}", reply.text);
    reply.headers["set-cookie"].to_str().unwrap().split(';').next().unwrap().to_owned()
}

#[track_caller]
fn after<'a>(text: &'a str, start: &str) -> &'a str {
    text.split_once(start).expect(text).1.split(['"', '<', '\n']).next().unwrap()
}

impl Cluster {
    /// The HTML of a page below `/app/`, as the holder of a new API key sees it.
    pub fn page(&self, path: &str) -> String {
        let api = gateway(self);
        let session = cookie(&form(&api, "", "sign-in", &format!("key={}", api.key)));
        page(&api, &session, path).text
    }
}

/// Signed in with the key of an [`Api`].
pub struct Browser<'a> {
    api: &'a Api,
    cookie: String,
}

impl Api {
    pub fn browser(&self) -> Browser<'_> {
        Browser {
            api: self,
            cookie: cookie(&self.without_redirects("sign-in", "", &format!("key={}", self.key))),
        }
    }

    fn without_redirects(&self, path: &str, cookie: &str, fields: &str) -> Reply {
        let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
        let agent: ureq::Agent = agent.max_redirects(0).build().into();
        let sent =
            agent.post(format!("{}/app/{path}", self.url)).header("cookie", cookie).send(fields);
        let (head, mut body) = sent.expect("a reply").into_parts();
        let text = body.read_to_string().expect("text");
        Reply { status: head.status.as_u16(), headers: head.headers, text, json: ().into() }
    }
}

impl Browser<'_> {
    pub fn page(&self, path: &str) -> String {
        page(self.api, &self.cookie, path).text
    }

    /// Confirms the act of an address, and returns the page that it leads to.
    #[track_caller]
    pub fn act(&self, path: &str) -> String {
        let token = format!("token={}", after(&self.page(path), "name=\"token\" value=\""));
        let done = self.api.without_redirects(path, &self.cookie, &token);
        assert_eq!(done.status, 303, "{}", done.text);
        self.page(done.headers["location"].to_str().expect("ASCII").trim_start_matches("/app/"))
    }
}

fn enrol(api: &Api, link: &str, password: &str) -> Reply {
    let (invitation, secret, code) = (after(link, "invitation="), SECRET.1, code(0));
    form(
        api,
        "",
        "enrol",
        &format!(
            "invitation={invitation}&secret={secret}&code={code}&password={password}&again={password}"
        ),
    )
}

fn sign_in(api: &Api, name: &str, password: &str, code: &str) -> Reply {
    form(api, "", "sign-in", &format!("name={name}&password={password}&code={code}"))
}

#[test]
fn a_person_needs_both_factors_and_loses_access_at_every_gateway() {
    let cluster = Cluster::up(SMALL);
    let Some(postgres) = cluster.use_postgres() else { return };
    cluster.open_market();
    let (one, two) = (gateway(&cluster), gateway(&cluster));
    let ends = |cookie: &str| {
        wait_until("the session's end", WAIT, || {
            [&one, &two].iter().all(|it| page(it, cookie, "people").status == 303)
        })
    };
    let link = cluster.run(&["people", "invite", "Eve", "--role", "admin"]);
    cluster.says("people invite eve --role viewer", 1, &["exists already"]);
    cluster.says("people invite sam --role admin --merchant shop", 1, &["viewer and support"]);
    assert_eq!(enrol(&one, &link, "short").status, 400);
    let first = cookie(&enrol(&one, &link, PASSWORD));
    assert_eq!(enrol(&two, &link, PASSWORD).status, 404);
    assert!(postgres.query("SELECT password_hash FROM people").contains("$argon2id$"));
    let token = |cookie: &str| {
        format!("token={}", after(&page(&two, cookie, "people").text, "name=\"token\" value=\""))
    };
    assert_eq!(form(&one, &first, "sign-out", &token(&first)).status, 303);
    ends(&first);

    let eve = attempts_are_limited_and_tell_nothing(&cluster, &one, &two);
    let token = token(&eve);
    let invite = |fields: &str| form(&one, &eve, "people/invite", &format!("{token}&{fields}"));
    assert_eq!(invite(&format!("name=sam&role=governor&key={PASSWORD}")).status, 403);
    assert_eq!(invite("name=sam&role=viewer&key=wrong").status, 403);
    let link = invite(&format!("name=sam&role=support&merchant=shop&key={PASSWORD}")).text;
    let sam = cookie(&enrol(&two, &link, PASSWORD));
    let pages = ["merchants/shop", "merchants/platform", "people", "people/log"];
    assert_eq!(pages.map(|it| page(&one, &sam, it).status), [200, 403, 403, 403]);

    postgres.kill();
    assert_eq!(page(&one, &sam, "merchants/shop").status, 200);
    assert_eq!(sign_in(&one, "sam", PASSWORD, &code(1)).status, 503);
    let abort = format!("{token}&kind=move&number=1");
    assert_eq!(form(&one, &eve, "cluster/abort", &abort).status, 503, "it cannot be logged");
    postgres.start();
    wait_until("the database", WAIT, || form(&one, &eve, "cluster/abort", &abort).status == 409);

    cluster.says("people role eve --role viewer", 0, &[]);
    cluster.says("people role sam --role support", 0, &["warning: sam was support"]);
    cluster.says("people remove sam --erase", 0, &[]);
    ends(&eve);
    ends(&sam);
    assert_eq!(postgres.query("SELECT count(*) FROM people").trim(), "1");
    cluster.says(
        "people log eve",
        0,
        &["sign in", "invite as support", "(erased)", "abort an operation"],
    );
    cluster.says("people reset eve", 0, &["/app/enrol"]);
    cluster.says("people list", 0, &["eve", "viewer", "invited"]);
}

/// Returns the cookie of the one attempt that succeeds.
fn attempts_are_limited_and_tell_nothing(cluster: &Cluster, one: &Api, two: &Api) -> String {
    let refusal = |api: &Api, name: &str, password: &str, code: &str| {
        let reply = sign_in(api, name, password, code);
        assert_eq!(reply.status, 403);
        after(&reply.text, "role=\"alert\">").to_owned()
    };
    let unknown = refusal(one, "nobody", PASSWORD, &code(1));
    assert_eq!(refusal(one, "eve", "wrong", &code(1)), unknown);
    for (api, code) in [(two, ""), (one, "%00"), (two, "ééé"), (one, &code(9))] {
        assert_eq!(refusal(api, "EVE", PASSWORD, code), unknown);
    }
    assert!(refusal(two, "eve", PASSWORD, &code(1)).contains("too many attempts"));
    cluster.says("people unlock eve", 0, &[]);
    let code = code(1);
    let accepted = cookie(&sign_in(one, "eve", PASSWORD, &code));
    assert_eq!(refusal(two, "eve", PASSWORD, &code), unknown);
    accepted
}

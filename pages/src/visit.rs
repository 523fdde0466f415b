//! One request of a browser that has signed in, and the ways in which it can fail.

use std::fmt::Display;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use tributary_client::{AccountId, AskError, Client, LookupError};
use tributary_gateway::api_keys::Scope;
use tributary_gateway::limits::WAIT_DEFAULT;
use tributary_gateway::sessions::cookie;
use tributary_gateway::{Api, Caller, GatewaySettings, Place, Problem};
use tributary_reports::times::Zone;

use crate::frame;
use crate::in_use::Features;
use crate::merchant::takings::AllTakings;
use crate::names::{KnownNames, Names};
use crate::operator::watch::Watch;

/// How long a page waits for one answer of the cluster. An election takes less.
pub const READ_WAIT: Duration = Duration::from_secs(2);

/// What all requests share.
pub struct Site {
    pub api: Arc<Api>,
    pub features: Features,
    pub names: Names,
    pub takings: AllTakings,
    pub watch: Arc<Watch>,
    pub governing_key: Option<PathBuf>,
}

pub struct Visit {
    pub site: Arc<Site>,
    pub caller: Caller,
    pub client: Client,
    pub uri: Uri,
    /// The reader's time zone, which the script tells in cookies.
    pub zone: Zone,
    pub known_names: KnownNames,
    /// The database did not tell some text of this page.
    pub lacks_texts: AtomicBool,
    segments: Vec<(String, String)>,
    _place: Place,
}

pub type Outcome<T = Response> = Result<T, Failure>;

pub enum Failure {
    /// With the address to come back to.
    SignIn(String),
    Shown(StatusCode, String),
}

impl Site {
    pub fn start(api: &Arc<Api>, settings: &GatewaySettings) -> Arc<Self> {
        let watch = Watch::new(&api.client, settings.topology.clone());
        let (watching, stopped) = (Arc::clone(&watch).run(), api.stopped());
        let site = Arc::new(Self {
            api: Arc::clone(api),
            features: Features::default(),
            names: Names::new(api),
            takings: AllTakings::default(),
            watch,
            governing_key: settings.governing_key.clone(),
        });
        let (shared, fetches_alerts) = (Arc::clone(&site), settings.alerts.is_some());
        tokio::spawn(async move {
            let features = shared.features.watch(&shared.api, fetches_alerts);
            tokio::select! { () = watching => {}, () = features => {}, () = stopped => {} }
        });
        site
    }
}

impl FromRequestParts<Arc<Site>> for Visit {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, site: &Arc<Site>) -> Outcome<Self> {
        let Some(mut caller) = Caller::of_browser(&parts.headers, &site.api).await? else {
            let back = parts.uri.path_and_query().filter(|_| parts.method.is_safe());
            return Err(Failure::SignIn(back.map_or("/app", |it| it.as_str()).to_owned()));
        };
        caller.wait = if parts.method.is_safe() { READ_WAIT } else { WAIT_DEFAULT };
        let segments = RawPathParams::from_request_parts(parts, site).await;
        let segments = segments.map_err(|_| Failure::wrong("The address is not UTF-8."))?;
        // The offset serves if the browser has a name that this program does not know.
        let named = cookie(&parts.headers, "time_zone").and_then(|it| it.parse().ok());
        let zone = named.or_else(|| Zone::fixed(cookie(&parts.headers, "zone")?.parse().ok()?));
        Ok(Self {
            site: Arc::clone(site),
            client: caller.client(),
            _place: caller.page()?,
            caller,
            uri: parts.uri.clone(),
            known_names: KnownNames::default(),
            lacks_texts: false.into(),
            zone: zone.unwrap_or_default(),
            segments: segments.iter().map(|(name, it)| (name.to_owned(), it.to_owned())).collect(),
        })
    }
}

impl Visit {
    /// A variable part of the path.
    pub fn segment<T: FromStr>(&self, name: &str) -> Outcome<T> {
        let found = self.segments.iter().find(|it| it.0 == name).and_then(|it| it.1.parse().ok());
        found.ok_or_else(|| Failure::not_found(format!("The address names no {name}.")))
    }

    /// A field of the query, without blanks around it. An empty one counts as missing.
    pub fn text(&self, name: &str) -> Option<String> {
        field(self.uri.query().unwrap_or_default().as_bytes(), name)
    }

    pub fn parsed<T: FromStr<Err: Display>>(&self, name: &str) -> Outcome<Option<T>> {
        self.parsed_by(name, str::parse)
    }

    pub fn required<T: FromStr<Err: Display>>(&self, name: &str) -> Outcome<T> {
        self.parsed(name)?.ok_or_else(|| Failure::wrong(format!("The address lacks “{name}”.")))
    }

    pub fn parsed_by<T, E: Display>(
        &self,
        name: &str,
        parse: fn(&str) -> Result<T, E>,
    ) -> Outcome<Option<T>> {
        let parsed = self.text(name).as_deref().map(parse).transpose();
        parsed.map_err(|rule| Failure::wrong(format!("“{name}” cannot be read: {rule}.")))
    }

    /// This address with another value of one field.
    pub fn with(&self, name: &str, value: impl Display) -> String {
        let pairs = form_urlencoded::parse(self.uri.query().unwrap_or_default().as_bytes());
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.extend_pairs(pairs.filter(|it| it.0 != name)).append_pair(name, &value.to_string());
        format!("{}?{}", self.uri.path(), query.finish())
    }

    /// The merchant, if the key is a merchant's.
    pub fn own_merchant(&self) -> Option<AccountId> {
        self.caller.key().rights.merchant()
    }

    pub fn require(&self, scope: Scope) -> Outcome<()> {
        Ok(self.caller.require(scope)?)
    }

    /// For what needs no signature of this member.
    pub fn require_admin_or_govern(&self) -> Outcome<()> {
        self.require(Scope::Govern).or_else(|_| self.require(Scope::Admin))
    }

    pub fn form_token(&self) -> &str {
        self.caller.session.as_ref().map_or("", |session| &session.form_token)
    }
}

pub fn field(form: &[u8], name: &str) -> Option<String> {
    let (_, value) = form_urlencoded::parse(form).find(|pair| pair.0 == name)?;
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}

pub fn encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

impl Failure {
    pub fn not_found(text: impl Into<String>) -> Self {
        Self::Shown(StatusCode::NOT_FOUND, text.into())
    }

    pub fn no_such_payment() -> Self {
        Self::not_found("There is no such payment or hold.")
    }

    pub fn unavailable(text: impl Into<String>) -> Self {
        Self::Shown(StatusCode::SERVICE_UNAVAILABLE, text.into())
    }

    pub fn wrong(text: impl Into<String>) -> Self {
        Self::Shown(StatusCode::BAD_REQUEST, text.into())
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        let (status, text) = match problem.0.kind.code {
            "no_answer" | "unavailable" => (503, outage(&problem)),
            "unknown_account" => (404, problem.0.detail.as_str()),
            _ => (problem.0.kind.status, problem.0.detail.as_str()),
        };
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
        Self::Shown(status, sentence(text))
    }
}

impl From<AskError> for Failure {
    fn from(error: AskError) -> Self {
        Problem::from(error).into()
    }
}

impl From<LookupError> for Failure {
    fn from(error: LookupError) -> Self {
        match error {
            LookupError::Ask(error) => error.into(),
            _ => Self::no_such_payment(),
        }
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        match self {
            Self::SignIn(back) => {
                Redirect::to(&format!("/app/sign-in?next={}", encoded(&back))).into_response()
            }
            Self::Shown(status, text) => frame::failure(status, &text),
        }
    }
}

/// What does not answer, without the API's advice to repeat the request.
pub fn outage(problem: &Problem) -> &str {
    let cause = problem.0.detail.split("repeat ").next().unwrap_or_default();
    match cause.trim_end_matches([';', ' ']) {
        "" => "a part of the cluster does not answer just now",
        cause => cause,
    }
}

/// With a capital letter.
pub fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

pub fn sentence(text: &str) -> String {
    capital(text) + "."
}

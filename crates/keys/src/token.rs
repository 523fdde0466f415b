//! A session with the token that a URI names. Every call here can block for ever.
//!
//! A token locks itself after a few wrong PINs. So a process logs in to it once at a time, repeats a
//! refused PIN only after its file has changed, and never uses a token's last attempt. A service
//! remembers a refusal across restarts.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use cryptoki::error::{Error, RvError};
use cryptoki::mechanism::Mechanism;
use cryptoki::mechanism::eddsa::{EddsaParams, EddsaSignatureScheme};
use cryptoki::object::{Attribute, AttributeType, KeyType, ObjectClass, ObjectHandle};
use cryptoki::session::{Session, UserType};
use cryptoki::slot::TokenInfo;
use tributary_files::PRIVATE_MODE;
use tributary_types::{Hash, PublicKey, Signature, SigningKey};

use crate::library::{Library, reason};
use crate::lock;
use crate::uri::{KeyUri, Pin};

/// The object identifier 1.3.101.112 in DER.
const ED25519: [u8; 5] = [0x06, 0x03, 0x2b, 0x65, 0x70];
/// The same curve as a printable string, which is the only form that a YubiHSM 2 takes.
const ED25519_NAME: &[u8] = b"\x13\x0cedwards25519";
/// What precedes 32 bytes in a DER octet string.
const POINT_PREFIX: [u8; 2] = [0x04, 0x20];
const EDWARDS: Attribute = Attribute::KeyType(KeyType::EC_EDWARDS);
const WRONG_PIN: &str = "the token has refused the PIN";
const NO_KEY: &str = "the token has no such Ed25519 key pair";

/// A login that takes longer no longer holds up the next one.
const LOGIN_WAIT: Duration = Duration::from_secs(8);

/// By the description of the token.
static LOGINS: Mutex<BTreeMap<[String; 4], Logins>> = Mutex::new(BTreeMap::new());
static LOGIN_ENDED: Condvar = Condvar::new();

/// A PIN, with the time at which its file was written.
type Attempt = (String, Option<SystemTime>);

#[derive(Default)]
struct Logins {
    refused: Vec<Attempt>,
    under_way_since: Option<Instant>,
}

#[derive(Clone, Copy)]
pub enum Access {
    Read,
    Write,
}

pub struct Token {
    uri: KeyUri,
    info: TokenInfo,
    private_key: Option<ObjectHandle>,
    session: Session,
    /// Dropped after the session.
    _library: Library,
}

impl Token {
    pub fn open(uri: &KeyUri, access: Access) -> Result<Self, String> {
        let library = Library::open(&uri.module)?;
        let (mut found, mut absence) = (Vec::new(), "the token is not present".to_owned());
        let slots = library.context.get_slots_with_token().map_err(reason)?;
        for slot in slots.into_iter().filter(|it| uri.slot.is_none_or(|id| id == it.id())) {
            match library.context.get_token_info(slot) {
                Ok(info) if is_named(uri, &info) => found.push((slot, info)),
                Ok(_) => {}
                // This may be another token.
                Err(error) => absence = format!("the token is not present ({})", reason(error)),
            }
        }
        let (slot, info) = found.pop().ok_or(absence)?;
        if !found.is_empty() {
            return Err("several tokens match: add token= or serial= to the URI".to_owned());
        }
        let session = match access {
            Access::Read => library.context.open_ro_session(slot),
            Access::Write => library.context.open_rw_session(slot),
        };
        let session = session.map_err(reason)?;
        Ok(Self { uri: uri.clone(), info, private_key: None, session, _library: library })
    }

    /// The signature is verified.
    pub fn sign(&mut self, public: PublicKey, message: &Hash) -> Result<Signature, String> {
        if self.private_key.is_none() {
            self.log_in()?;
            self.private_key = self.find(ObjectClass::PRIVATE_KEY)?;
        }
        let mechanism = Mechanism::Eddsa(EddsaParams::new(EddsaSignatureScheme::Pure));
        let key = self.private_key.ok_or(NO_KEY)?;
        let bytes = self.session.sign(&mechanism, key, message.as_bytes()).map_err(reason)?;
        let signature = bytes.try_into().ok().map(Signature::from_bytes);
        signature
            .filter(|signature| public.verifies(message, signature))
            .ok_or_else(|| format!("its signature is not valid for the key {public}"))
    }

    /// Uses the PIN only if the token shows no key without it.
    pub fn public_key(&self) -> Result<PublicKey, String> {
        if self.find(ObjectClass::PUBLIC_KEY)?.is_none() {
            self.log_in()?;
        }
        let key = self.find(ObjectClass::PUBLIC_KEY)?.ok_or(NO_KEY)?;
        let found = self.session.get_attributes(key, &[AttributeType::EcPoint]).map_err(reason)?;
        let [Attribute::EcPoint(point)] = found.as_slice() else { return Err(NO_KEY.to_owned()) };
        // Some devices leave the prefix out.
        let bare = point.strip_prefix(&POINT_PREFIX).filter(|it| it.len() == 32).unwrap_or(point);
        bare.try_into().map(PublicKey::from_bytes).map_err(|_| NO_KEY.to_owned())
    }

    /// Whether it has either half of the pair. Logs in.
    pub fn has_key(&self) -> Result<bool, String> {
        self.log_in()?;
        Ok(self.find(ObjectClass::PRIVATE_KEY)?.or(self.find(ObjectClass::PUBLIC_KEY)?).is_some())
    }

    pub fn generate(&self) -> Result<(), String> {
        with_curve(|curve| {
            let (mut public, private) = self.templates();
            public.push(curve);
            self.session.generate_key_pair(&Mechanism::EccEdwardsKeyPairGen, &public, &private)
        })
    }

    pub fn import(&self, seed: [u8; 32]) -> Result<(), String> {
        let (mut public, mut private) = self.templates();
        let create = |half: &[Attribute]| {
            with_curve(|curve| self.session.create_object(&[half, &[curve][..]].concat()))
        };
        private.push(Attribute::Value(seed.into()));
        create(&private)?;
        // Some devices add the public half by themselves.
        if self.find(ObjectClass::PUBLIC_KEY)?.is_none() {
            let key = SigningKey::from_seed(seed).public();
            public.push(Attribute::EcPoint([&POINT_PREFIX[..], key.as_bytes()].concat()));
            create(&public)?;
        }
        Ok(())
    }

    /// For the public and the private half of a new pair.
    fn templates(&self) -> (Vec<Attribute>, Vec<Attribute>) {
        use Attribute::{Extractable, Private, Sensitive, Sign, Verify};
        let mut public = self.name(ObjectClass::PUBLIC_KEY);
        public.extend([Private(false), Verify(true), EDWARDS]);
        let mut private = self.name(ObjectClass::PRIVATE_KEY);
        private.extend([Private(true), Sign(true), Sensitive(true), EDWARDS]);
        private.push(Extractable(self.uri.is_wrappable));
        (public, private)
    }

    fn name(&self, class: ObjectClass) -> Vec<Attribute> {
        let mut all = vec![Attribute::Class(class), Attribute::Token(true)];
        all.extend(self.uri.label.clone().map(Attribute::Label));
        all.extend(self.uri.id.clone().map(Attribute::Id));
        all
    }

    fn find(&self, class: ObjectClass) -> Result<Option<ObjectHandle>, String> {
        // A YubiHSM 2 cannot search by this key type.
        let mut found = Vec::new();
        for key in self.session.find_objects(&self.name(class)).map_err(reason)? {
            let kind = self.session.get_attributes(key, &[AttributeType::KeyType]);
            if kind.map_err(reason)?.contains(&EDWARDS) {
                found.push(key);
            }
        }
        match found.as_slice() {
            [] => Ok(None),
            [only] => Ok(Some(*only)),
            _ => Err("several keys match: give both object= and id= in the URI".to_owned()),
        }
    }

    fn log_in(&self) -> Result<(), String> {
        let attempt = match &self.uri.pin {
            Some(Pin::Value(pin)) => (pin.clone(), None),
            Some(Pin::File(path)) => read_pin(path)
                .map_err(|error| format!("its PIN file {}: {error}", path.display()))?,
            None if !self.info.login_required() => return Ok(()),
            None => Attempt::default(),
        };
        if attempt.0.is_empty() {
            return Err("the token needs a PIN: give a file with it by &pin-source=FILE".to_owned());
        }
        if self.info.user_pin_final_try() {
            return Err("one more wrong PIN locks the token: log in with its maker's tool".into());
        }
        let mark = self.refusal_mark(attempt.1);
        if let Some(mark) = mark.as_ref().filter(|it| it.exists()) {
            let mark = mark.display();
            return Err(format!("{WRONG_PIN}: correct its file, or remove {mark} to try again"));
        }
        let token = description(&self.info).map(str::to_owned);
        let began = begin_login(&token, &attempt)?;
        let result = self.session.login(UserType::User, Some(&attempt.0.as_str().into()));
        let mut all = lock(&LOGINS);
        let logins = all.entry(token).or_default();
        logins.under_way_since.take_if(|since| *since == began);
        LOGIN_ENDED.notify_all();
        match result {
            Err(Error::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => Ok(()),
            Err(Error::Pkcs11(
                RvError::PinIncorrect | RvError::PinInvalid | RvError::PinLenRange,
                _,
            )) => {
                logins.refused.push(attempt);
                if let Some(mark) = mark {
                    tributary_files::replace(&mark, format!("{}\n", self.uri), PRIVATE_MODE)
                        .map_err(|error| format!("{WRONG_PIN}, and {}: {error}", mark.display()))?;
                }
                Err(WRONG_PIN.to_owned())
            }
            result => result.map_err(reason),
        }
    }

    /// The file that records a refusal. Nothing in it derives from the PIN, which may be nearly right.
    fn refusal_mark(&self, written: Option<SystemTime>) -> Option<PathBuf> {
        let folder = std::env::split_paths(&std::env::var_os("STATE_DIRECTORY")?).next()?;
        let attempt = (description(&self.info), self.uri.to_string(), written);
        let name = BuildHasherDefault::<DefaultHasher>::default().hash_one(attempt);
        Some(folder.join(format!("refused-pin-{name:016x}")))
    }
}

/// Tries the curve's name if the device refuses its identifier.
fn with_curve<T>(create: impl Fn(Attribute) -> Result<T, Error>) -> Result<(), String> {
    let result = match create(Attribute::EcParams(ED25519.into())) {
        Err(Error::Pkcs11(
            RvError::CurveNotSupported
            | RvError::AttributeValueInvalid
            | RvError::DomainParamsInvalid
            | RvError::TemplateInconsistent,
            _,
        )) => create(Attribute::EcParams(ED25519_NAME.into())),
        result => result,
    };
    result.map(drop).map_err(reason)
}

fn read_pin(path: &std::path::Path) -> std::io::Result<Attempt> {
    let text = std::fs::read_to_string(path)?;
    Ok((text.lines().next().unwrap_or_default().to_owned(), Some(path.metadata()?.modified()?)))
}

/// Waits for the token's login that is under way. That may show the PIN to be wrong.
fn begin_login(token: &[String; 4], attempt: &Attempt) -> Result<Instant, String> {
    let mut all = lock(&LOGINS);
    loop {
        let logins = all.entry(token.clone()).or_default();
        if logins.refused.contains(attempt) {
            return Err(WRONG_PIN.to_owned());
        }
        let left = logins.under_way_since.and_then(|since| LOGIN_WAIT.checked_sub(since.elapsed()));
        let Some(left) = left else { return Ok(*logins.under_way_since.insert(Instant::now())) };
        all = LOGIN_ENDED.wait_timeout(all, left).unwrap_or_else(PoisonError::into_inner).0;
    }
}

/// In the order of [`KeyUri::token`].
fn description(info: &TokenInfo) -> [&str; 4] {
    [info.label(), info.manufacturer_id(), info.model(), info.serial_number()]
}

fn is_named(uri: &KeyUri, info: &TokenInfo) -> bool {
    let mut pairs = uri.token.iter().zip(description(info));
    info.token_initialized()
        && pairs.all(|(wanted, found)| wanted.as_ref().is_none_or(|it| it == found))
}

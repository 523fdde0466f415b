//! People who use the pages: how they are invited, changed and removed, and the log of their acts.
//!
//! Each change is logged before it is made. `actor` is the name under which it is logged.

mod credentials;
mod roles;
mod sign_in;

use tributary_client::{TimeMs, wall_clock};
use tributary_database::access::{Invitation, PersonRow};
use tributary_database::{Database, Error};

pub(crate) use self::credentials::SignInQueue;
pub use self::credentials::{CodeSecret, PASSWORD_CHARACTERS_MIN};
pub use self::roles::{Grant, Role};
pub(crate) use self::sign_in::ATTEMPT_PAUSE_MS;
use crate::access::api_keys::new_secret;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

pub const INVITATION_DAYS: u64 = 3;
pub const NAME_BYTES_MAX: usize = 100;
const PEOPLE_MAX: usize = 10_000;

pub struct Person {
    pub name: String,
    pub grant: Grant,
    /// `None` once the invitation is accepted.
    pub invited_until: Option<TimeMs>,
    pub signed_in: Option<TimeMs>,
}

/// Why a person was not found or changed.
#[derive(Debug)]
pub enum PeopleError {
    Refused(String),
    Database(Error),
}

type Result<T, E = PeopleError> = std::result::Result<T, E>;

impl Person {
    #[must_use]
    pub fn state(&self) -> &'static str {
        match self.invited_until {
            None => "active",
            Some(until) if until > wall_clock() => "invited",
            Some(_) => "invitation expired",
        }
    }

    fn of(row: PersonRow) -> Result<Self> {
        let grant = serde_json::from_str(&row.rights);
        let grant = grant.map_err(|error| Error::Damaged(format!("{}: {error}", row.id)))?;
        Ok(Self {
            name: row.name,
            grant,
            invited_until: row.invited_until,
            signed_in: row.signed_in,
        })
    }
}

pub async fn list(database: &Database) -> Result<Vec<Person>> {
    database.people().await?.into_iter().map(Person::of).collect()
}

pub async fn find(database: &Database, name: &str) -> Result<Person> {
    Person::of(row(database, name).await?)
}

/// Returns the path of the invitation, which is stored nowhere.
pub async fn invite(database: &Database, actor: &str, name: &str, grant: &Grant) -> Result<String> {
    let (name, rights, all) =
        (checked_name(name)?, grant.checked_json()?, database.people().await?);
    let exists = || {
        PeopleError::Refused(format!(
            "{name} exists already: `tributary team reset` makes a new invitation"
        ))
    };
    if all.iter().any(|it| it.name == name) {
        return Err(exists());
    }
    if all.len() >= PEOPLE_MAX {
        return Err(PeopleError::Refused(format!("there can be at most {PEOPLE_MAX} people")));
    }
    database.log_act(wall_clock(), actor, &format!("invite as {grant}"), &name).await?;
    let (invitation, path) = new_invitation();
    database
        .add_person(&id_of(&name), &name, &rights, &invitation)
        .await?
        .then_some(path)
        .ok_or_else(exists)
}

/// Ends the person's sessions.
pub async fn set_grant(database: &Database, actor: &str, name: &str, grant: &Grant) -> Result<()> {
    let rights = grant.checked_json()?;
    let id = log_change(database, actor, &format!("set the role {grant}"), name).await?;
    Ok(database.set_person_rights(&id, &rights).await?)
}

/// Ends the person's password, codes and sessions. Returns the path of a new invitation.
pub async fn reset(database: &Database, actor: &str, name: &str) -> Result<String> {
    let id = log_change(database, actor, "reset password and codes", name).await?;
    let (invitation, path) = new_invitation();
    database.reset_person(&id, &invitation).await?;
    Ok(path)
}

/// Forgets the failed attempts to sign in.
pub async fn unlock(database: &Database, actor: &str, name: &str) -> Result<()> {
    let id = log_change(database, actor, "unlock", name).await?;
    Ok(database.forget_sign_ins(&id).await?)
}

/// The log keeps the name.
pub async fn remove(database: &Database, actor: &str, name: &str) -> Result<()> {
    let id = log_change(database, actor, "remove", name).await?;
    Ok(database.remove_person(&id, wall_clock()).await?)
}

/// Removes the person if that is not done yet, and takes the name out of the log.
pub async fn erase(database: &Database, actor: &str, name: &str) -> Result<()> {
    let name = checked_name(name)?;
    database.log_act(wall_clock(), actor, "erase a person", "").await?;
    let exists = database.erase_person(&id_of(&name)).await?;
    if database.erase_from_acts(&name).await? > 0 || exists { Ok(()) } else { Err(unknown(&name)) }
}

impl Caller {
    /// How the log names this caller.
    pub fn actor(&self) -> String {
        self.person().map_or_else(|| format!("key {}", self.key().id), str::to_owned)
    }

    /// Call it before the act. `subject` is an id, and neither text has a customer's data.
    ///
    /// A person does nothing that is not logged. An API key can still act while the database is
    /// down, as it can by HTTP, and then only the gateway's own log has the act.
    pub async fn log_act(&self, action: &str, subject: &str) -> Result<(), Problem> {
        match self.api.database.log_act(wall_clock(), &self.actor(), action, subject).await {
            Err(error) if self.person().is_none() => {
                tracing::warn!(
                    key = self.key().id,
                    action,
                    subject,
                    "an act is logged only here: {error}"
                );
                Ok(())
            }
            logged => Ok(logged?),
        }
    }
}

/// Returns the person's id.
async fn log_change(database: &Database, actor: &str, action: &str, name: &str) -> Result<String> {
    let person = row(database, name).await?;
    database.log_act(wall_clock(), actor, action, &person.name).await?;
    Ok(person.id)
}

async fn row(database: &Database, name: &str) -> Result<PersonRow> {
    let name = checked_name(name)?;
    database.person(&id_of(&name)).await?.ok_or_else(|| unknown(&name))
}

fn unknown(name: &str) -> PeopleError {
    PeopleError::Refused(format!("no person is named {name}"))
}

/// A name has no blank, so none looks like another actor of the log.
fn checked_name(name: &str) -> Result<String> {
    let is_plain = name.bytes().all(|it| it.is_ascii_alphanumeric() || b".-_+@".contains(&it));
    if is_plain && name.len() <= NAME_BYTES_MAX && name.starts_with(char::is_alphanumeric) {
        return Ok(name.to_ascii_lowercase());
    }
    Err(PeopleError::Refused(format!(
        "a name is a word or an e-mail address: up to {NAME_BYTES_MAX} of a-z, 0-9 and . - _ + @, \
         with a letter or digit first"
    )))
}

fn id_of(name: &str) -> String {
    format!("person_{}", &hash_of(&name.to_ascii_lowercase())[..32])
}

fn hash_of(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_string()
}

fn new_invitation() -> (Invitation, String) {
    let (secret, until) = (new_secret(), wall_clock().plus_ms(INVITATION_DAYS * 86_400_000));
    (Invitation { hash: hash_of(&secret), until }, format!("/app/enrol?invitation={secret}"))
}

impl std::fmt::Display for PeopleError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Refused(reason) => f.write_str(reason),
            Self::Database(error) => write!(f, "{error}"),
        }
    }
}

impl std::error::Error for PeopleError {}

impl From<Error> for PeopleError {
    fn from(error: Error) -> Self {
        Self::Database(error)
    }
}

impl From<PeopleError> for Problem {
    fn from(error: PeopleError) -> Self {
        match error {
            PeopleError::Refused(reason) => Code::InvalidRequest.because(reason),
            PeopleError::Database(error) => error.into(),
        }
    }
}

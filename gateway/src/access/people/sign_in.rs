//! Accepts invitations and signs people in. No refusal tells whether name, password or code was wrong.

use axum::http::HeaderMap;
use tributary_client::wall_clock;
use tributary_database::access::{Credentials, PersonRow};

use super::{CodeSecret, hash_of, id_of};
use crate::access::api_keys::new_secret;
use crate::access::caller::Caller;
use crate::access::sessions::PERSON_PREFIX;
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// For one name, at all gateways together. Then the name pauses.
const ATTEMPTS_MAX: u32 = 5;
pub const ATTEMPT_PAUSE_MS: u64 = 15 * 60_000;
const SESSIONS_OF_PERSON_MAX: u32 = 8;

impl Api {
    /// Opens a session in place of the request's. Returns the value of `Set-Cookie`.
    pub async fn sign_in_person(
        &self,
        name: &str,
        password: &str,
        code: &str,
        request: &HeaderMap,
    ) -> Result<String, Problem> {
        let now = wall_clock();
        if let Some(person) = self.person_with_password(name, password).await?
            && let Some(credentials) = person.credentials.clone()
            && let Some(step) = CodeSecret(credentials.code_secret).step_of(code, now)
            && self.database.use_code(&person, step).await?
        {
            count("accepted");
            self.database.log_act(wall_clock(), &person.name, "sign in", "").await?;
            return self.open_person_session(&person, request).await;
        }
        count("refused");
        Err(Code::Forbidden
            .because("the name, password or code is wrong, or the code was used before"))
    }

    /// The name of the person whom this invitation is for.
    pub async fn invited(&self, invitation: &str) -> Result<String, Problem> {
        let _turn = self.access.sign_ins.turn().await?;
        Ok(self.invited_row(invitation).await?.name)
    }

    /// Uses up an invitation, and signs in. `code` shows that the person's app has `secret`.
    pub async fn enrol(
        &self,
        invitation: &str,
        password: &str,
        secret: &CodeSecret,
        code: &str,
        request: &HeaderMap,
    ) -> Result<String, Problem> {
        let step = secret.step_of(code, wall_clock()).ok_or_else(|| {
            Code::InvalidRequest.because("the code is wrong: type the one that the app shows now")
        })?;
        let turn = self.access.sign_ins.turn().await?;
        let person = self.invited_row(invitation).await?;
        let credentials = Credentials {
            password_hash: turn.hash_new(password).await?,
            code_secret: secret.0.clone(),
        };
        drop(turn);
        self.database.log_act(wall_clock(), &person.name, "accept the invitation", "").await?;
        if !self.database.enrol_person(&hash_of(invitation), &credentials, step).await? {
            return Err(no_invitation());
        }
        self.open_person_session(&person, request).await
    }

    async fn invited_row(&self, invitation: &str) -> Result<PersonRow, Problem> {
        self.database
            .invited_person(&hash_of(invitation), wall_clock())
            .await?
            .ok_or_else(no_invitation)
    }

    /// The attempt is counted first, so attempts at the same time cannot exceed the limit.
    async fn person_with_password(
        &self,
        name: &str,
        password: &str,
    ) -> Result<Option<PersonRow>, Problem> {
        let (turn, id, now) = (self.access.sign_ins.turn().await?, id_of(name), wall_clock());
        if !self
            .database
            .count_sign_in(&id, ATTEMPTS_MAX, now.minus_ms(ATTEMPT_PAUSE_MS), now)
            .await?
        {
            count("locked");
            return Err(Code::Forbidden.because(format!(
                "there were too many attempts with this name: try again in {} minutes",
                ATTEMPT_PAUSE_MS / 60_000
            )));
        }
        let person = self.database.person(&id).await?;
        let hash =
            person.as_ref().and_then(|it| Some(it.credentials.as_ref()?.password_hash.clone()));
        Ok(if turn.verify(password, hash).await? { person } else { None })
    }

    async fn open_person_session(
        &self,
        person: &PersonRow,
        request: &HeaderMap,
    ) -> Result<String, Problem> {
        let cookie = format!("{PERSON_PREFIX}{}", new_secret());
        self.database.forget_sign_ins(&person.id).await?;
        self.database
            .open_session(
                person,
                &hash_of(&cookie),
                &new_secret(),
                wall_clock(),
                SESSIONS_OF_PERSON_MAX,
            )
            .await?;
        self.sessions.close(request);
        Ok(self.sessions.set_cookie(request, &cookie))
    }
}

impl Caller {
    /// Checks the password or API key of the session once more, so that a stolen session is not enough.
    pub async fn confirm(&self, secret: &str) -> Result<(), Problem> {
        let Some(name) = self.person() else {
            let wrong =
                || Code::Forbidden.because("that is not the API key with which you signed in");
            return self.key().has_text(secret).then_some(()).ok_or_else(wrong);
        };
        let person = self.api.person_with_password(name, secret).await?;
        let person = person.ok_or_else(|| Code::Forbidden.because("that is not your password"))?;
        Ok(self.api.database.forget_sign_ins(&person.id).await?)
    }

    /// Returns the value of `Set-Cookie`.
    pub async fn sign_out(&self, request: &HeaderMap) -> String {
        let cookie = self.api.sessions.close(request);
        if self.person().is_some() {
            // If this round fails, a later one tells the database.
            self.api.access.sessions.next().await;
        }
        cookie
    }
}

fn no_invitation() -> Problem {
    Code::NotFound.because("this invitation is wrong, used or expired: ask for a new one")
}

fn count(outcome: &'static str) {
    metrics::counter!("tributary_gateway_sign_ins_total", "outcome" => outcome).increment(1);
}

//! `messages`: sends and answers private messages between institutions, checks payees, and verifies evidence.

pub(crate) mod by_address;

use std::fs::File;
use std::io::{self, IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Error, Result, bail, ensure};
use clap::{Args, Subcommand};
use tributary_client::Client;
use tributary_client::messages::{
    BODY_BYTES_MAX, Message, MessageId, PayeeCheck, RepliedMessage, Topic, WAIT_MAX,
};
use tributary_gateway::messages::{ShownMessage, ShownRepliedMessage};
use tributary_reports::InstitutionNames;
use tributary_reports::payees::Address;

use crate::exit::{OutcomeUnknown, WrongUsage, tell};
use crate::output::{self, Format, print_line};

/// JSON can take six bytes for one of each of the two bodies.
const EVIDENCE_BYTES_MAX: usize = 13 * BODY_BYTES_MAX;
const EVIDENCE_MODE: u32 = 0o600;

#[derive(Debug, Subcommand)]
pub enum MessagesCommand {
    /// Send a message to an institution, and print its reply.
    Send(SendArguments),
    /// Print the messages of these topics as lines of JSON, and give each the same reply.
    Listen {
        /// Up to 64 topics.
        #[arg(required = true)]
        topics: Vec<Topic>,
        /// The text of the reply.
        #[arg(long, value_name = "TEXT", default_value = "")]
        reply: String,
        /// End after so many messages.
        #[arg(long, value_name = "N")]
        count: Option<u64>,
    },
    /// Ask an institution whether an address belongs to a name. It exits with 0 only after a match.
    CheckPayee {
        /// Such as 'bob*bravo'.
        address: Address,
        /// Such as "Robert Miller".
        name: String,
    },
    /// Check that both institutions have signed a message and its reply.
    Verify {
        /// From `send --evidence`, or the response of the HTTP API.
        file: PathBuf,
    },
}

#[derive(Debug, Args)]
pub struct SendArguments {
    /// The name or the number of the institution.
    to: String,
    /// Up to 32 characters without blanks.
    topic: Topic,
    /// The body, of at most 1 MiB. `-` is the standard input.
    #[arg(required_unless_present = "text")]
    file: Option<PathBuf>,
    /// The body as a text, in place of a file.
    #[arg(long, conflicts_with = "file")]
    text: Option<String>,
    /// The id of a message that you repeat. By default a new one.
    #[arg(long)]
    id: Option<MessageId>,
    /// How long to wait for the reply, at most a minute.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = crate::times::parse_duration)]
    wait: Duration,
    /// Write the message and its reply with both signatures to this file.
    #[arg(long, value_name = "FILE")]
    evidence: Option<PathBuf>,
}

pub async fn run(client: &Client, command: MessagesCommand, format: Format) -> Result<()> {
    match command {
        MessagesCommand::Send(it) => send(client, it, format).await,
        MessagesCommand::Listen { topics, reply, count } => {
            listen(client, &topics, &reply, count).await
        }
        MessagesCommand::CheckPayee { address, name } => {
            check_payee(client, &address, &name, format).await
        }
        MessagesCommand::Verify { file } => verify(client, &file).await,
    }
}

async fn send(client: &Client, arguments: SendArguments, format: Format) -> Result<()> {
    let SendArguments { to, topic, file, text, id, wait, evidence } = arguments;
    if wait.is_zero() || wait > WAIT_MAX {
        bail!(WrongUsage("--wait must be above zero, and at most a minute".to_owned()));
    }
    let body = match file {
        Some(file) => read(&file, BODY_BYTES_MAX)?,
        None => text.unwrap_or_default().into_bytes(),
    };
    let addressee = InstitutionNames::read(client).await?.find(&to).map_err(Error::msg)?;
    let draft = client.messages().draft(addressee, topic, body);
    let id = id.unwrap_or(draft.id);
    let replied = match client.with_deadline(wait).messages().send(Message { id, ..draft }).await {
        Err(error) if error.may_have_arrived() => {
            bail!(OutcomeUnknown(format!(
                "{error}. Repeat it with --id {}",
                output::quoted(id.as_str())
            )))
        }
        sent => sent?,
    };
    let reply = replied.reply.reply.clone();
    let json = serde_json::to_string_pretty(&ShownRepliedMessage::from(replied))? + "\n";
    if format == Format::Json {
        output::write(&json)?;
    } else if !reply.is_refusal && io::stdout().is_terminal() {
        print_line!("{}", printable(&reply.body))?;
    } else if !reply.is_refusal {
        output::copy(&reply.body[..])?;
    }
    if let Some(path) = evidence {
        tributary_files::replace(&path, json, EVIDENCE_MODE).with_context(|| {
            format!("{to} has replied, but {} cannot be written", path.display())
        })?;
    }
    ensure!(!reply.is_refusal, "{to} has refused the message: {}", printable(&reply.body));
    Ok(())
}

async fn listen(client: &Client, topics: &[Topic], reply: &str, count: Option<u64>) -> Result<()> {
    let mut subscription = client.messages().subscribe(topics).await?;
    tell("Listening.");
    for _ in 0..count.unwrap_or(u64::MAX) {
        let incoming = subscription.next().await;
        // A message that could not be printed must get no reply, so a closed pipe is an error here.
        let line = serde_json::to_string(&ShownMessage::from(incoming.signed().clone()))?;
        io::Write::write_all(&mut io::stdout(), (line + "\n").as_bytes())
            .map_err(output::stdout_error)?;
        if let Err(error) = incoming.reply(reply).await {
            tell(&format!("warning: the reply was {error}"));
        }
    }
    Ok(())
}

async fn check_payee(client: &Client, address: &Address, name: &str, format: Format) -> Result<()> {
    let institution =
        InstitutionNames::read(client).await?.find(&address.institution).map_err(Error::msg)?;
    let check = client.messages().check_payee(institution, &address.question(name)).await;
    let is_match = matches!(check, PayeeCheck::Match { .. });
    if format == Format::Json {
        print_line!("{}", serde_json::to_string_pretty(&check)?)?;
    } else if is_match {
        print_line!("{check}")?;
    }
    ensure!(is_match, "{check}");
    Ok(())
}

async fn verify(client: &Client, file: &Path) -> Result<()> {
    let no_evidence = || format!("{} is no message with a reply", file.display());
    let shown: ShownRepliedMessage =
        serde_json::from_slice(&read(file, EVIDENCE_BYTES_MAX)?).with_context(no_evidence)?;
    let replied = RepliedMessage::try_from(shown).map_err(Error::msg).with_context(no_evidence)?;
    ensure!(
        replied.is_signed(client.cluster()),
        "a signature is wrong: the file was changed, or is from another cluster"
    );
    let (names, Message { id, from, to, topic, .. }) =
        (InstitutionNames::read(client).await?, replied.message.message);
    for (signer, key) in [(from, replied.message.signature.key), (to, replied.reply.signature.key)]
    {
        let has_key = names.0.iter().any(|it| it.id == signer && it.keys.contains(&key));
        ensure!(has_key, "the signatures fit, but {} has no key {key} today", names.name(signer));
    }
    let answered = if replied.reply.reply.is_refusal { "refused it" } else { "replied" };
    let (from, to) = (names.name(from), names.name(to));
    print_line!("verified: {from} has sent the message {id} on {topic}, and {to} has {answered}")
}

fn read(file: &Path, bytes_max: usize) -> Result<Vec<u8>> {
    let (mut bytes, limit) = (Vec::new(), bytes_max as u64 + 1);
    let read = match file.to_str() {
        Some("-") => io::stdin().take(limit).read_to_end(&mut bytes),
        _ => File::open(file).and_then(|it| it.take(limit).read_to_end(&mut bytes)),
    };
    read.with_context(|| format!("cannot read {}", file.display()))?;
    ensure!(bytes.len() <= bytes_max, "{} has more than {bytes_max} bytes", file.display());
    Ok(bytes)
}

/// Another institution has written it, so it must not control the terminal.
fn printable(body: &[u8]) -> String {
    let is_harmful = |it: char| it.is_control() && !matches!(it, '\n' | '\t');
    String::from_utf8_lossy(body).replace(is_harmful, "\u{fffd}")
}

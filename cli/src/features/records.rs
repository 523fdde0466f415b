//! `records`: the fingerprints of documents under a subject, and their confirmations.

pub(crate) mod documents;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Error, Result, ensure};
use clap::{Args, Subcommand};
use tributary_client::{Client, DocumentFingerprint, RecordSubject, Salt};
use tributary_files::PRIVATE_MODE;
use tributary_gateway::record::DocumentRecord;
use tributary_reports::InstitutionNames;

use crate::audit::verify::{Proof, write};
use crate::commands::definite;
use crate::connect::connect;
use crate::exit::{OutcomeUnknown, tell};
use crate::features::records::documents::DocumentArguments;
use crate::output::{Format, Rows, cells, print, print_line};

const PAGE_RECORDS: u32 = 1_000;

#[derive(Debug, Subcommand)]
pub enum RecordsCommand {
    /// Add a document to one of your institution's records. The first one begins the record.
    Add {
        #[command(flatten)]
        entry: EntryArguments,
        /// The institutions that must confirm it. They can read the whole record.
        #[arg(long, value_name = "INSTITUTIONS", value_delimiter = ',')]
        needs: Vec<String>,
    },
    /// Confirm a document that needs your institution, by your own copy of it.
    Confirm(EntryArguments),
    /// Withdraw your institution from a document, or decline it. This is final.
    Withdraw(EntryArguments),
    /// Show all entries of a record.
    Show {
        /// NAME for your institution's record, or INSTITUTION/NAME.
        subject: String,
        /// Also write the proof that the record is complete to this file.
        #[arg(long, value_name = "FILE")]
        proof: Option<PathBuf>,
    },
    /// List the documents of the records in which your institution is a party, newest record first.
    List {
        /// The most records to list.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Make a salt for a document that could be guessed, such as a form with personal data.
    NewSalt {
        /// The new file. Keep it beside the document: without it, nothing can be verified.
        file: PathBuf,
    },
}

#[derive(Debug, Args)]
pub struct EntryArguments {
    /// NAME for your institution's record, or INSTITUTION/NAME. A name has at most 32 characters.
    subject: String,
    #[command(flatten)]
    document: DocumentArguments,
}

pub async fn run(
    root: impl Fn() -> PathBuf,
    command: RecordsCommand,
    format: Format,
) -> Result<()> {
    let open = async |entry: &EntryArguments| {
        let document = entry.document.fingerprint()?;
        anyhow::Ok((Subject::find(&root(), &entry.subject).await?, document))
    };
    match command {
        RecordsCommand::Add { entry, needs } => {
            let (it, document) = open(&entry).await?;
            ensure!(it.subject.owner == it.client.institution(), "only its owner adds to a record");
            let needs = needs.iter().map(|name| it.names.find(name).map_err(Error::msg));
            let needs = needs.collect::<Result<Vec<_>>>()?;
            definite(it.client.add_document(it.subject.name, document, &needs).await)?;
            it.show_written(document, format).await
        }
        RecordsCommand::Confirm(entry) => {
            let (it, document) = open(&entry).await?;
            it.read(None).await?;
            definite(it.client.confirm_document(it.subject, document).await)?;
            it.show_written(document, format).await
        }
        RecordsCommand::Withdraw(entry) => {
            let (it, document) = open(&entry).await?;
            it.read(None).await?;
            definite(it.client.withdraw_document(it.subject, document).await)?;
            it.show_written(document, format).await
        }
        RecordsCommand::Show { subject, proof } => {
            show(&Subject::find(&root(), &subject).await?.read(proof.as_deref()).await?, format)
        }
        RecordsCommand::List { limit } => list(&connect(&root()).await?, limit, format).await,
        RecordsCommand::NewSalt { file } => {
            tributary_files::create(&file, format!("{}\n", Salt::random()), PRIVATE_MODE)
                .with_context(|| format!("cannot create {}", file.display()))
        }
    }
}

/// The subject of a command.
struct Subject {
    client: Client,
    names: InstitutionNames,
    subject: RecordSubject,
}

impl Subject {
    async fn find(root: &Path, text: &str) -> Result<Self> {
        let client = connect(root).await?;
        let names = InstitutionNames::read(&client).await?;
        let subject = names.subject(text, client.institution()).map_err(Error::msg)?;
        Ok(Self { client, names, subject })
    }

    async fn read(&self, proof_file: Option<&Path>) -> Result<DocumentRecord> {
        let proof = self.client.prove_record(self.subject).await?.with_context(|| {
            let (owner, name) = (self.names.name(self.subject.owner), self.subject.name);
            format!("there is no record {owner}/{name} that you may read: see `records list`")
        })?;
        proof.verify(self.client.genesis()).context("the proof of the record does not hold")?;
        let shown = DocumentRecord::of(&proof.record, &self.names);
        if let Some(path) = proof_file {
            write(path, &Proof::Record(Box::new(proof)))?;
        }
        Ok(shown)
    }

    async fn show_written(&self, document: DocumentFingerprint, format: Format) -> Result<()> {
        let unread = "the entry is written, but the record cannot be read; repeat the command";
        let record = self.read(None).await.context(OutcomeUnknown(unread.to_owned()))?;
        match record.documents.iter().find(|it| it.fingerprint == document) {
            Some(it) if format == Format::Table => {
                print_line!("{}: document {document} is {}.", record.subject, it.in_words())
            }
            _ => show(&record, format),
        }
    }
}

fn show(record: &DocumentRecord, format: Format) -> Result<()> {
    let mut rows = Rows::new(&["time", "by", "kind", "document", "needs"]);
    for it in &record.entries {
        let (document, needs) = (it.document.to_string(), it.needs.join(","));
        rows.push(cells![it.time.as_str(), it.by.as_str(), it.kind, document, needs]);
    }
    print(format, &rows, record)
}

async fn list(client: &Client, limit: u32, format: Format) -> Result<()> {
    let (names, mut records) = (InstitutionNames::read(client).await?, Vec::new());
    let (mut before, mut left) = (None, limit);
    while left > 0 {
        let page = client.records(before, left.min(PAGE_RECORDS)).await?;
        records.extend(page.records.iter().map(|record| DocumentRecord::of(record, &names)));
        let count = u32::try_from(page.records.len())?;
        (before, left) = (page.next, page.next.map_or(0, |_| left.saturating_sub(count)));
    }
    let mut rows = Rows::new(&["subject", "status", "waiting_for", "withdrawn_by", "document"]);
    for DocumentRecord { subject, documents, .. } in &records {
        for it in documents {
            let (waiting, withdrawn) = (it.waiting_for.join(","), it.withdrawn_by.join(","));
            let document = it.fingerprint.to_string();
            rows.push(cells![subject.as_str(), it.status, waiting, withdrawn, document]);
        }
    }
    print(format, &rows, &records)?;
    if before.is_some() {
        tell("There are older records: raise --limit.");
    }
    Ok(())
}

//! `tributary-verify`: checks proof files one after the other, so that only one is in memory.

mod arguments;
mod report;
mod state_file;

use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;

use tributary_chain::record::DocumentFingerprint;
use tributary_verifier::files::{self, FileError};
use tributary_verifier::{Refusal, Verifier, fingerprint};

use crate::arguments::{Arguments, HELP, Request};
use crate::state_file::StateFile;

const REFUSED: u8 = 1;
const USAGE: u8 = 2;
const NOT_CHECKED: u8 = 3;

struct Failure {
    code: u8,
    message: String,
}

fn main() -> ExitCode {
    let print = |text: &str| writeln!(io::stdout(), "{text}").map(|()| 0).map_err(unwritten);
    let code = match arguments::read(std::env::args_os().skip(1)) {
        Ok(Request::Help) => print(HELP),
        Ok(Request::Version) => print(concat!("tributary-verify ", env!("CARGO_PKG_VERSION"))),
        Ok(Request::Verify(arguments)) => run(&arguments),
        Err(mistake) => Err(Failure { code: USAGE, message: format!("{mistake}. Try --help.") }),
    };
    ExitCode::from(code.unwrap_or_else(|Failure { code, message }| {
        // Without stderr the code still tells.
        writeln!(io::stderr(), "error: {message}").ok();
        code
    }))
}

/// Returns the exit code. A refused proof outweighs one that could not be read.
fn run(arguments: &Arguments) -> Result<u8, Failure> {
    let genesis = files::genesis(&arguments.genesis).map_err(not_checked)?;
    let document = document(arguments)?;
    let (mut verifier, mut state_file) = match &arguments.state {
        Some(path) => {
            let (file, state) = StateFile::open(path, &genesis).map_err(not_checked)?;
            (Verifier::with_state(genesis, state).map_err(not_checked)?, Some(file))
        }
        None => (Verifier::new(genesis), None),
    };
    let mut save = |verifier: &Verifier| match state_file.as_mut().zip(verifier.state()) {
        Some((file, state)) => file.save(state).map_err(not_checked),
        None => Ok(()),
    };
    if let Some(path) = &arguments.epochs {
        verifier.add_epochs(&files::epochs(path)?).map_err(|it| refusal(path, &it))?;
        save(&verifier)?;
    }
    let mut code = None;
    for path in &arguments.proofs {
        let failure = match files::proof(path) {
            Ok(proof) => {
                let checked = verifier.check(&proof, document);
                save(&verifier)?;
                match checked {
                    Ok(it) => {
                        report::accepted(path, &proof, &it, arguments.is_json)
                            .map_err(unwritten)?;
                        continue;
                    }
                    Err(it) => refusal(path, &it),
                }
            }
            Err(error) => error.into(),
        };
        report::refused(path, &failure.message, arguments.is_json).map_err(unwritten)?;
        code = Some(failure.code.min(code.unwrap_or(NOT_CHECKED)));
    }
    Ok(code.unwrap_or(0))
}

fn document(arguments: &Arguments) -> Result<Option<DocumentFingerprint>, Failure> {
    let Some(path) = &arguments.document else { return Ok(arguments.fingerprint) };
    let salt = arguments.salt.as_deref().map(files::salt).transpose().map_err(not_checked)?;
    let hashed = File::open(path).and_then(|file| fingerprint(file, salt.as_ref()));
    Ok(Some(hashed.map_err(|reason| FileError::Unreadable { path: path.clone(), reason })?))
}

fn refusal(path: &Path, refusal: &Refusal) -> Failure {
    let verdict = if matches!(refusal, Refusal::Document(_)) { "" } else { " does not hold" };
    Failure { code: REFUSED, message: format!("{}{verdict}: {refusal}", path.display()) }
}

fn not_checked(error: impl std::fmt::Display) -> Failure {
    Failure { code: NOT_CHECKED, message: error.to_string() }
}

fn unwritten(error: io::Error) -> Failure {
    not_checked(format!("cannot write the result: {error}"))
}

impl From<FileError> for Failure {
    fn from(error: FileError) -> Self {
        let is_unread = matches!(error, FileError::Unreadable { .. });
        Self { code: if is_unread { NOT_CHECKED } else { REFUSED }, message: error.to_string() }
    }
}

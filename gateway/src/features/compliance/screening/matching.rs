//! Runs the matcher off the async threads, on names of any length.

use std::sync::Arc;

use tokio::sync::Semaphore;
use tributary_client::{AccountId, wall_clock};
use tributary_database::screening::HitId;
use tributary_database::stops::Stop;
use tributary_screening::{Name, NameError};
use tributary_service::runtime::spawn_blocking;

use super::lists::Loaded;
use super::subjects::{Subject, hit};

/// A contrived name takes long, and payments need the cores too.
const THREADS_MAX: usize = 2;
static THREADS: Semaphore = Semaphore::const_new(THREADS_MAX);

/// A stop of the subject's account for each hit. A `scope` stands for the customer in the hits' ids.
pub(super) async fn stops_of(
    loaded: &Arc<Loaded>,
    subjects: Vec<Subject>,
    id: Option<AccountId>,
    scope: Option<String>,
) -> anyhow::Result<Vec<Stop>> {
    let (loaded, permit) = (Arc::clone(loaded), THREADS.acquire().await?);
    let work = move || {
        let (mut stops, now, _permit) = (Vec::new(), wall_clock(), permit);
        for subject in &subjects {
            let Some(account) = subject.profile else { continue };
            for name in names(&subject.name) {
                for found in loaded.lists.screen(&name, loaded.threshold) {
                    let (mut hit, entry) = (hit(subject, &found, now), &found.party.fingerprint);
                    if scope.is_some() {
                        hit.id = HitId::of(subject.profile, scope.as_deref(), &subject.name, entry);
                    }
                    stops.push(Stop { hit, account, id, transfer: None });
                }
            }
        }
        stops
    };
    Ok(spawn_blocking(work).await?)
}

/// Parts of at most `length` characters, each of which overlaps the next by half.
pub(super) fn pieces(text: &str, length: usize) -> Vec<String> {
    let (all, step) = (Vec::from_iter(text.chars()), length.div_ceil(2));
    let starts = (0..all.len().saturating_sub(length) + step).step_by(step);
    starts.map(|start| all[start..].iter().take(length).collect()).collect()
}

fn names(text: &str) -> Vec<Name> {
    match Name::new(text) {
        Ok(name) => vec![name],
        Err(NameError::Empty) => Vec::new(),
        // No single character is too long, so this ends.
        Err(NameError::TooLong) => {
            pieces(text, text.chars().count().div_ceil(2)).iter().flat_map(|it| names(it)).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_long_name_is_skipped() {
        assert_eq!(pieces("äbcd", 4), ["äbcd"]);
        assert_eq!(pieces("äbcdefg", 4), ["äbcd", "cdef", "efg"]);
        assert_eq!(names(&"ab ".repeat(80)).len(), 3);
        assert!(names("--").is_empty());
    }
}

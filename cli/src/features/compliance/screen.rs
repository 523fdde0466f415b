//! `screen`: compares names with sanctions lists, and queues the hits.

use std::fs::File;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args};
use tributary_client::{AccountClass, TimeMs, wall_clock};
use tributary_database::Database;
use tributary_database::names::Filter;
use tributary_database::screening::{Hit, HitState};
use tributary_gateway::compliance::screening::subjects::{Subject, hit, plain, subjects_of};
use tributary_screening::{Lists, Name, NameError, THRESHOLD_DEFAULT, THRESHOLD_MIN};

use super::names_file::{FileOptions, NamesFile};
use super::{ACTOR, hits};
use crate::exit::tell;
use crate::output::Format;

const BATCH_NAMES: usize = 5_000;
/// The hits of a run stay in memory until they are printed.
const HITS_MAX: usize = 500_000;
/// Further names that cannot be screened are only counted.
const WARNINGS_MAX: u64 = 20;

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("names").required(true))]
pub struct ScreenArguments {
    /// A CSV file of customers, with a header.
    #[arg(group = "names")]
    file: Option<PathBuf>,
    /// Screen this one name.
    #[arg(long, group = "names")]
    name: Option<String>,
    /// Screen all customers and merchants whose names the institution's database has.
    #[arg(long, group = "names")]
    customers: bool,
    /// A list of OFAC, the UN, the EU or the UK in XML, CSV or ZIP, or a folder of them. Repeat it for several.
    #[arg(long, value_name = "PATH", required = true)]
    list: Vec<PathBuf>,
    /// OFAC's alt.csv of the same day.
    #[arg(long, value_name = "FILE")]
    aliases: Option<PathBuf>,
    /// OFAC's sdn_comments.csv of the same day, which has the rest of long remarks.
    #[arg(long, value_name = "FILE")]
    comments: Option<PathBuf>,
    /// The lowest score of a hit, from 60 to 100.
    #[arg(long, default_value_t = THRESHOLD_DEFAULT, value_parser = clap::value_parser!(u8).range(i64::from(THRESHOLD_MIN)..=100))]
    threshold: u8,
    #[command(flatten)]
    file_options: FileOptions,
    /// Only print the hits, dismissed ones too. For a file or a name, that needs no cluster.
    #[arg(long)]
    no_queue: bool,
}

struct Run<'a> {
    lists: Lists,
    threshold: u8,
    queue: Option<&'a Database>,
    began: TimeMs,
    hits: Vec<Hit>,
    screened: u64,
    skipped: u64,
}

pub async fn run(
    root: impl Fn() -> PathBuf,
    arguments: &ScreenArguments,
    format: Format,
) -> Result<ExitCode> {
    let root = (arguments.customers || !arguments.no_queue).then(root);
    let database = root.as_deref().map(crate::database::open).transpose()?;
    let lists = read_lists(arguments)?;
    let queue = database.as_ref().filter(|_| !arguments.no_queue);
    let (threshold, began) = (arguments.threshold, wall_clock());
    let mut run = Run { lists, threshold, queue, began, hits: Vec::new(), screened: 0, skipped: 0 };
    let mut encoding = Ok(());
    if let Some(path) = &arguments.file {
        let place = || format!("cannot read {}", path.display());
        let source = File::open(path).with_context(place)?;
        let mut file = NamesFile::new(source, &arguments.file_options).with_context(place)?;
        tell(&format!("Names are read from {}. --name-column chooses others.", file.columns()));
        while let batch @ [_, ..] = &file.next_batch(BATCH_NAMES).with_context(place)?[..] {
            run.screen(batch).await?;
        }
        encoding = file.check_encoding().with_context(|| path.display().to_string());
    } else if let Some(name) = &arguments.name {
        run.screen(&[Subject { profile: None, customer: None, name: plain(name), line: None }])
            .await?;
    } else if let Some((root, database)) = root.zip(database.as_ref()) {
        crate::accounts::names::customers::take_over(&root, database).await?;
        run.screen_stored(database).await?;
    }
    encoding.and(run.finish(format).await)
}

fn read_lists(ScreenArguments { list, aliases, comments, .. }: &ScreenArguments) -> Result<Lists> {
    let lists = Lists::read(&Vec::from_iter(list.iter().chain(aliases).chain(comments).cloned()))?;
    lists.publications().iter().for_each(|it| tell(&format!("{it}.")));
    lists.warnings().iter().for_each(|it| tell(&format!("warning: {it}")));
    Ok(lists)
}

impl Run<'_> {
    async fn screen_stored(&mut self, database: &Database) -> Result<()> {
        let mut nameless = 0;
        for class in [AccountClass::User, AccountClass::Hf] {
            let mut after = None;
            loop {
                let page =
                    database.search_profiles(class, &Filter::default(), after, BATCH_NAMES).await?;
                let subjects: Vec<_> = page.found.iter().map(subjects_of).collect();
                nameless += subjects.iter().filter(|it| it.is_empty()).count();
                self.screen(&Vec::from_iter(subjects.into_iter().flatten())).await?;
                let Some(next) = page.next else { break };
                after = Some(next);
            }
        }
        if nameless > 0 {
            tell(&format!(
                "warning: {nameless} accounts are not screened: their names are unknown."
            ));
        }
        Ok(())
    }

    async fn screen(&mut self, subjects: &[Subject]) -> Result<()> {
        let mut hits = Vec::new();
        for (subject, result) in subjects.iter().zip(self.on_all_cores(subjects)) {
            match result {
                Ok(found) => {
                    self.screened += 1;
                    hits.extend(found);
                }
                Err(error) => {
                    self.skipped += 1;
                    if self.skipped <= WARNINGS_MAX {
                        let place = subject.line.map(|line| format!("line {line}"));
                        let place = place.or_else(|| subject.customer.clone());
                        tell(&format!(
                            "warning: {} is not screened: {error}",
                            place.as_deref().unwrap_or("it")
                        ));
                    }
                }
            }
        }
        ensure!(
            self.hits.len() + hits.len() <= HITS_MAX,
            "there are more than {HITS_MAX} hits: raise --threshold"
        );
        self.hits.extend(match self.queue {
            Some(database) => database.add_hits(&hits).await?,
            None => hits,
        });
        Ok(())
    }

    fn on_all_cores(&self, subjects: &[Subject]) -> Vec<Result<Vec<Hit>, NameError>> {
        let screen = |subject: &Subject| {
            let matches = self.lists.screen(&Name::new(&subject.name)?, self.threshold);
            Ok(matches.iter().map(|it| hit(subject, it, self.began)).collect())
        };
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        std::thread::scope(|scope| {
            let parts = subjects.chunks(subjects.len().div_ceil(cores).max(1));
            let threads: Vec<_> = parts
                .map(|part| scope.spawn(move || Vec::from_iter(part.iter().map(screen))))
                .collect();
            threads
                .into_iter()
                .flat_map(|it| it.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
                .collect()
        })
    }

    async fn finish(self, format: Format) -> Result<ExitCode> {
        let Self { mut hits, screened, skipped, threshold, began, .. } = self;
        hits.sort_by(|one, other| (other.score, &one.id).cmp(&(one.score, &other.id)));
        hits.dedup_by(|one, other| one.id == other.id);
        let dismissed = hits.iter().filter(|it| it.state == HitState::Dismissed).count();
        hits.retain(|it| it.state != HitState::Dismissed);
        let (count, listed) = (hits.len(), self.lists.name_count());
        let mut summary = format!(
            "{screened} names against {listed} listed ones, from score {threshold}: {count} hits"
        );
        if let Some(database) = self.queue {
            let new = hits.iter().filter(|it| it.found == began).count();
            summary += &format!(", {new} of them new, and {dismissed} dismissed before");
            database.log_act(began, ACTOR, "screen", &summary).await?;
        }
        hits::print(hits, format)?;
        tell(&format!("Screened {summary}."));
        ensure!(skipped == 0, "{skipped} names could not be screened");
        Ok(if count == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

//! `cargo xtask api`: checks that the library crates keep the public Rust API of the last release.
//!
//! cargo-semver-checks compares rustdoc's JSON of both versions. It is given finished files, because it
//! would otherwise build the dependencies of each crate anew, and pass over unpublished crates.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::command::{self, program, run};
use crate::{needs, setup};

/// The commit of the last release.
const BASELINE: &str = "217d6ac3";
/// The libraries that only serve this repository's tests and tasks.
const INTERNAL: [&str; 6] = [
    "tributary-fuzz",
    "tributary-liar",
    "tributary-sim",
    "tributary-testing",
    "tributary-testnet",
    "xtask",
];
/// The lints of changes after which an exhaustive match or a struct literal only needs an addition.
const ALLOWED: [&str; 3] =
    ["constructible_struct_adds_field", "enum_struct_variant_field_added", "enum_variant_added"];

/// Released items that are now re-exported from another crate, which the tool reports as missing.
/// `cli/tests/program.rs` compiles them under their released paths instead.
const REEXPORTED: [&str; 9] = [
    "enum tributary_reports::status::findings::Level,",
    "struct tributary_reports::status::findings::Finding,",
    "function tributary_reports::status::values::plain,",
    "function tributary_gateway::clearing::headroom_of,",
    "function tributary_import::source::parse_encoding,",
    "CELL_BYTES_MAX in file crates/import/src/limits.rs",
    "COLUMNS_MAX in file crates/import/src/limits.rs",
    "LINES_ABOVE_HEADER_MAX in file crates/import/src/limits.rs",
    "ROW_BYTES_MAX in file crates/import/src/limits.rs",
];

#[derive(clap::Args)]
pub struct Options {
    /// Check only these packages, such as tributary-client
    #[arg(value_name = "PACKAGE")]
    packages: Vec<String>,
}

struct Library {
    package: String,
    /// The name of rustdoc's output.
    file: String,
}

pub fn run_task(options: &Options) -> Result<()> {
    let folder = command::target_dir()?.join("api");
    let released = unpack_baseline(&folder)?;
    let libraries = libraries(&released, &options.packages)?;
    setup::prepare_build()?;
    needs::provide("api")?;
    let before = document(&released, &released.join("target"), &libraries)?;
    let now = document(&command::root(), &folder.join("current"), &libraries)?;
    command::all(libraries.iter().map(|Library { package, file }| {
        println!("comparing {package}");
        compare(&before.join(file), &now.join(file)).context(package.clone())
    }))?;
    println!("the API of {BASELINE} is kept; libraries compared: {}", libraries.len());
    Ok(())
}

fn unpack_baseline(folder: &Path) -> Result<PathBuf> {
    let (tree, archive) = (folder.join(BASELINE), folder.join("baseline.tar"));
    fs::create_dir_all(&tree).with_context(|| tree.display().to_string())?;
    run(program("git").args(["archive", BASELINE, "--output"]).arg(&archive))
        .context("this needs the last release's commit; try `git fetch --unshallow`")?;
    run(program("tar").arg("-xf").arg(&archive).arg("-C").arg(&tree))?;
    fs::remove_file(archive)?;
    Ok(tree)
}

/// The named libraries of the release, or all of its public ones.
fn libraries(tree: &Path, names: &[String]) -> Result<Vec<Library>> {
    let mut targets = command::targets(tree)?;
    targets.retain(|it| it.kind == "lib" && !INTERNAL.contains(&it.package.as_str()));
    for name in names {
        ensure!(targets.iter().any(|it| it.package == *name), "{name} is not a released library");
    }
    let chosen = targets.into_iter().filter(|it| names.is_empty() || names.contains(&it.package));
    Ok(chosen.map(|it| Library { package: it.package, file: it.name + ".json" }).collect())
}

/// Writes the JSON of the libraries in `tree`, and returns its folder.
fn document(tree: &Path, target: &Path, libraries: &[Library]) -> Result<PathBuf> {
    let mut cargo = command::cargo(["doc", "--locked", "--lib", "--no-deps", "--manifest-path"]);
    cargo.arg(tree.join("Cargo.toml")).arg("--target-dir").arg(target);
    cargo.args(libraries.iter().map(|it| format!("--package={}", it.package)));
    let flags = "-Z unstable-options --output-format=json --cap-lints=allow \
        --document-private-items --document-hidden-items";
    // The JSON format is unstable, and cargo-semver-checks itself enables it in the same way.
    run(cargo.env("RUSTC_BOOTSTRAP", "1").env("RUSTDOCFLAGS", flags).env("CFLAGS", "-O0"))?;
    Ok(target.join("doc"))
}

fn compare(before: &Path, now: &Path) -> Result<()> {
    let mut checks = program(command::programs_dir()?.join("cargo-semver-checks"));
    // By their numbers, 0.3 and 0.4 would be allowed to differ in everything.
    checks.args(["semver-checks", "--release-type=minor", "--color=never"]);
    checks
        .arg("--baseline-rustdoc")
        .arg(unhide(before)?)
        .arg("--current-rustdoc")
        .arg(unhide(now)?);
    let output = checks.output().context("cannot start cargo-semver-checks")?;
    let [report, log] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    let has_verdict = log.contains("Summary semver requires") && report.contains("--- failure ");
    ensure!(output.status.success() || has_verdict, "cargo-semver-checks failed:\n{report}{log}");
    let broken = breaking_changes(&report);
    broken.iter().for_each(|section| println!("--- {section}"));
    ensure!(broken.is_empty(), "its released API is broken, as shown above");
    Ok(())
}

/// Returns a copy without `#[doc(hidden)]`. The old path of a moved item is a hidden re-export, which
/// the tool would not count as public.
fn unhide(file: &Path) -> Result<PathBuf> {
    let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
    let copy = file.with_extension("unhidden.json");
    fs::write(&copy, text.replace(r##""#[doc(hidden)]""##, r##""#[doc(inline)]""##))?;
    Ok(copy)
}

/// Each section of the report begins with a line such as `--- failure LINT: title ---`.
fn breaking_changes(report: &str) -> Vec<&str> {
    let is_allowed =
        |section: &str| section.split_once(':').is_some_and(|it| ALLOWED.contains(&it.0));
    report
        .split("--- failure ")
        .skip(1)
        .filter(|section| !is_allowed(section) && !has_only_reexports(section))
        .collect()
}

fn has_only_reexports(section: &str) -> bool {
    let Some((head, items)) = section.split_once("Failed in:") else { return false };
    let is_listed = |item: &str| REEXPORTED.iter().any(|it| item.trim().starts_with(it));
    head.contains("_missing:") && items.trim().split('\n').all(is_listed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reexport_hides_no_other_removal() {
        let report =
            format!("--- failure function_missing: a ---\nFailed in:\n  {}\n", REEXPORTED[0]);
        assert!(breaking_changes(&report).is_empty());
        assert_eq!(breaking_changes(&(report + "  function other,\n")).len(), 1);
    }

    #[test]
    fn a_new_variant_is_allowed_and_a_removal_is_not() {
        let report =
            "\n--- failure enum_variant_added: a ---\n--- failure function_missing: b ---\n";
        assert_eq!(breaking_changes(report), ["function_missing: b ---\n"]);
    }
}

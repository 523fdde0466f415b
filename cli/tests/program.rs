//! The program without a cluster: under old names, with an output that is closed early, and its help.

use std::io::pipe;
use std::os::unix::fs::symlink;
use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_tributary");

#[test]
fn a_closed_stdout_ends_the_program_without_a_message() {
    for arguments in [&["sample"][..], &["completions", "bash"]] {
        let (reader, writer) = pipe().unwrap();
        drop(reader);
        let output = Command::new(PROGRAM).args(arguments).stdout(writer).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{arguments:?}");
        assert_eq!(output.status.code(), Some(0), "{arguments:?}");
    }
}

#[test]
fn a_closed_stderr_hides_the_message_alone() {
    let (reader, writer) = pipe().unwrap();
    drop(reader);
    let mut command = Command::new(PROGRAM);
    command.args(["books", "--cluster", "/nowhere"]).stderr(writer);
    assert_eq!(command.status().unwrap().code(), Some(1));
}

#[test]
fn an_old_name_runs_its_role() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["shard-node", "hf-aggregator", "router", "relay"] {
        let link = directory.path().join(name);
        symlink(PROGRAM, &link).unwrap();
        let called = || Command::new(&link);
        assert_eq!(called().output().unwrap().status.code(), Some(2), "{name}");
        let output = called().args(["--config", "/nowhere/a.toml"]).output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{text}");
        let error = tributary_service::args::fatal_error_in(&text, name).expect(&text);
        assert!(error.starts_with("configuration /nowhere/a.toml: "), "{text}");
    }
}

#[test]
fn help_manual_pages_and_completions_have_the_new_forms_only() {
    let printed = |arguments: &[&str]| {
        let output = Command::new(PROGRAM).args(arguments).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let pages = tempfile::tempdir().unwrap();
    printed(&["manual", pages.path().to_str().unwrap()]);
    let has_page = |name: &str| pages.path().join(format!("tributary-{name}.1")).is_file();
    let (help, completions) = (printed(&["help", "all"]), printed(&["completions", "bash"]));
    assert!(printed(&["--help"]).contains("\n  consortium "));
    assert!(has_page("merchants-show") && completions.contains(",statement)"));
    for (name, is_new) in [
        ("merchants", true),
        ("proofs", true),
        ("merchant", false),
        ("statement", false),
        ("capture", false),
        ("chains", true),
        ("legal-orders", true),
        ("chain", false),
        ("accounts", false),
    ] {
        assert_eq!(help.contains(&format!("\n  {name} ")), is_new, "{name}");
        assert_eq!(completions.contains(&format!(" tributary,{name})")), is_new, "{name}");
        assert_eq!(has_page(name), is_new, "{name}");
    }
}

/// `cargo xtask api` cannot follow these into the crates that now define them.
#[test]
fn reexported_items_keep_their_released_paths() {
    use tributary_client::{AskError, AssetId, Client, InstitutionId, MemberHeadroom};
    use tributary_import::{limits, source};

    fn has_signature(
        _: impl AsyncFn(&Client, AssetId, InstitutionId) -> Result<MemberHeadroom, AskError>,
    ) {
    }

    has_signature(tributary_gateway::clearing::headroom_of);
    assert_eq!(source::parse_encoding("utf-8").map(|it| it.name()), Ok("UTF-8"));
    assert_eq!((limits::CELL_BYTES_MAX, limits::ROW_BYTES_MAX), (64 << 10, 1 << 20));
    assert_eq!((limits::COLUMNS_MAX, limits::LINES_ABOVE_HEADER_MAX), (1_024, 100));
}

#[test]
fn findings_keep_their_released_paths_and_forms() {
    use tributary_reports::status::findings::{Finding, Level};
    use tributary_reports::status::values::plain;

    let finding = Finding::warning("disk", "low\n".to_owned()).with_command("df");
    let Finding { level, text, subject, command, .. } = finding.clone();
    assert_eq!((level, &*text, &*subject), (Level::Warning, "low\n", "disk"));
    assert_eq!(command.as_deref(), Some("df"));
    assert!(Finding::error("disk", text).level < level);
    assert_eq!((finding.to_string(), plain("a\tb")), ("warning: low ".into(), "a b".into()));
    let json = r#"{"level":"warning","text":"low\n","subject":"disk","command":"df"}"#;
    assert_eq!(serde_json::to_string(&finding).unwrap(), json);
}

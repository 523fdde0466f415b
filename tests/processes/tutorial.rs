//! The commands of the tutorial and the recipes work in their order, and print what the pages show.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use tributary_testing::needs;

use crate::background::Background;
use crate::cluster::{Cluster, program, scratch, shown, text};
use crate::data::tests_folder;
use crate::http::start_gateway;
use crate::readme::examples;

/// Where the reader's gateway listens. That of the test takes a free port.
const READERS_URL: &str = "http://127.0.0.1:8080";

/// The other commands that keep a terminal, each with what it logs once it is ready.
const SERVERS: [(&str, &str); 2] =
    [(" serve ", "quoting as"), ("tributary messages listen", "Listening.")];

/// A shell in `folder`, with the program under test first on its path.
fn shell(folder: &Path, script: &str) -> Command {
    let program = program();
    let path = std::env::var("PATH").expect("PATH is set");
    let mut shell = Command::new("bash");
    shell.args(["-o", "pipefail", "-c", script]).current_dir(folder).stdin(Stdio::null());
    shell.env("PATH", format!("{}:{path}", shown(program.parent().expect("a folder"))));
    shell.env("no_proxy", "*");
    shell
}

/// The reader's second terminal. Stopped when dropped.
struct Gateway {
    process: Child,
    url: String,
}

impl Gateway {
    fn start(folder: &Path, command: &str) -> Self {
        let serve = shell(folder, &format!("exec {command} --listen 127.0.0.1:0"));
        let (process, url) = start_gateway(serve);
        Self { process, url }
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        self.process.kill().expect("the gateway was not waited for yet");
        self.process.wait().expect("the gateway ends");
    }
}

/// Runs a command that must succeed, in the reader's first terminal; its stdout. The next command
/// gets the variables that it exports.
fn run(folder: &Path, command: &str) -> String {
    let script = format!("touch .exports; . ./.exports\n{command} && export -p > .exports");
    let output = shell(folder, &script).output().expect("bash runs");
    let printed = text(&output.stdout);
    assert!(output.status.success(), "{command}:\n{printed}{}", text(&output.stderr));
    printed
}

/// Whether `printed` is the output on the page. There, `…` stands for any text, and blanks do not
/// count.
fn is_as_on_page(on_page: &str, printed: &str) -> bool {
    let [on_page, printed] = [on_page, printed].map(|it| it.split_whitespace().collect::<String>());
    let Some((first, later)) = on_page.split_once('…') else { return on_page == printed };
    let (middle, last) = later.rsplit_once('…').unwrap_or(("", later));
    let between = printed.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
    between.is_some_and(|between| {
        middle.split('…').try_fold(between, |rest, part| Some(rest.split_once(part)?.1)).is_some()
    })
}

#[test]
fn the_tutorial_prints_what_its_page_shows() {
    if !needs::has_program("curl") {
        return;
    }
    let scratch = scratch();
    let folder = scratch.path().to_owned();
    // The page starts the cluster. This stops it, also after a failure.
    let _cluster = Cluster::in_directory(scratch);
    let outputs_checked = follow_page("tutorial.md", &folder);
    assert!(outputs_checked >= 10, "only {outputs_checked} outputs were found on the page");
    assert_ne!(follow_page("integrate/recipes.md", &folder), 0, "the recipes show no output");
}

/// Runs the commands of a page of docs/ in `folder`. Returns how many outputs it has compared.
pub fn follow_page(name: &str, folder: &Path) -> usize {
    let page =
        std::fs::read_to_string(tests_folder().join("../docs").join(name)).expect("the page");
    let mut gateway: Option<Gateway> = None;
    let (mut servers, mut outputs_checked) = (Vec::new(), 0);
    for (command, on_page) in examples(page.split("```").skip(1).step_by(2)) {
        if command.starts_with("tributary api serve") {
            gateway = Some(Gateway::start(folder, &command));
            continue;
        }
        if let Some((_, ready)) = SERVERS.iter().find(|it| command.contains(it.0)) {
            let server = Background::start(shell(folder, &format!("exec {command}")));
            server.logs(ready);
            servers.push(server);
            continue;
        }
        let printed = if command.contains(READERS_URL) {
            let gateway = gateway.as_ref().expect("the page has started the gateway");
            run(folder, &command.replace(READERS_URL, &gateway.url))
        } else {
            run(folder, &command)
        };
        if !on_page.trim().is_empty() {
            let is_same = is_as_on_page(&on_page, &printed);
            assert!(is_same, "{command}:\n{printed}\nThe page shows:\n{on_page}");
            outputs_checked += 1;
        }
    }
    outputs_checked
}

#[test]
fn only_what_the_page_leaves_out_may_differ() {
    assert!(is_as_on_page("paid  12.00\n", "paid 12.00"));
    assert!(is_as_on_page("paid … to … today", "paid 12.00 to ann today"));
    assert!(!is_as_on_page("paid 12.00", "paid 12.00\npaid 12.00"));
    assert!(!is_as_on_page("paid …", "not paid"));
    assert!(!is_as_on_page("… ann … bob …", "to bob from ann"));
}

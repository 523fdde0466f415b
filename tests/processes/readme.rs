//! The examples that a reader types beside a running demo print what the pages show.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::cluster::{program, text};
use crate::data::code_blocks;

/// Page and heading of each section, in the order in which a reader meets them.
const SECTIONS: [(&str, &str); 3] = [
    ("README.md", "## First payments"),
    ("docs/integrate/http-api.md", "# "),
    ("docs/how-it-works.md", "## Add a chain"),
];

/// Stopped when dropped.
struct Demo(Child);

impl Drop for Demo {
    fn drop(&mut self) {
        let pid = Pid::from_raw(self.0.id().try_into().expect("a pid"));
        kill(pid, Signal::SIGTERM).expect("the demo was not waited for yet");
        self.0.wait().expect("the demo ends");
    }
}

/// The commands in those code blocks that are fenced as `console`, each with the output shown below
/// it.
pub fn examples<'a>(blocks: impl Iterator<Item = &'a str>) -> Vec<(String, String)> {
    let blocks = blocks.filter_map(|it| it.strip_prefix("console"));
    let examples = blocks.flat_map(|block| block.split("\n$ ").skip(1)).map(|example| {
        let example = example.replace("\\\n", "");
        let (command, shown) = example.split_once('\n').unwrap_or((&example, ""));
        (command.to_owned(), shown.to_owned())
    });
    examples.collect()
}

/// Whether the words of `shown` are in `printed`, in this order. The pages shorten the output.
pub fn is_excerpt(shown: &str, printed: &str) -> bool {
    let mut words = shown.split(|it: char| it.is_whitespace() || it == '…');
    words.try_fold(printed, |rest, word| Some(rest.split_once(word)?.1)).is_some()
}

#[test]
fn the_examples_beside_the_demo_print_what_the_pages_show() {
    if !tributary_testing::needs::has_program("curl") {
        return;
    }
    let mut demo =
        Demo(Command::new(program()).arg("demo").stdout(Stdio::piped()).spawn().unwrap());
    let lines = BufReader::new(demo.0.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
    let lines = lines.take_while(|line| !line.starts_with("Configuration, keys and logs"));
    let exports: Vec<String> = lines.filter(|line| line.starts_with("  export ")).collect();
    assert_eq!(exports.len(), 2, "the demo did not come up");
    for (page, heading) in SECTIONS {
        let examples = examples(code_blocks(page, heading).iter().map(String::as_str));
        assert!(!examples.is_empty(), "{page} has no example under {heading}");
        // A load test's verdict depends on the machine's speed.
        for (command, shown) in examples.iter().filter(|(it, _)| !it.contains("loadtest")) {
            let script = format!(
                "exec 2>&1\n{}\n{}",
                exports.join("\n"),
                command.replace("curl", "curl -sSf")
            );
            let mut shell = Command::new("bash");
            let output = shell.args(["-c", &script]).env("no_proxy", "*").output().unwrap();
            let printed = text(&output.stdout);
            let is_refusal = shown.starts_with("Not paid");
            assert_eq!(output.status.success(), !is_refusal, "{command}:\n{printed}");
            // What is on its way depends on the moment of the next settlement.
            let shown = if shown.contains("on_its_way") { "balance on_its_way" } else { shown };
            assert!(is_excerpt(shown, &printed), "{command}:\n{printed}\nThe page shows:\n{shown}");
        }
    }
}

//! Gives each finding the line to type, as it fits this machine.

use std::path::{Path, PathBuf};

use tributary_host::NodeConfig;
use tributary_host::observer::set_aside_command;
use tributary_observer::ObserverConfig;
use tributary_relay::RelayConfig;
use tributary_reports::status::findings::{Cure, Finding, Level, TOO_SLOW};
use tributary_reports::status::view::ClusterView;
use tributary_router::RouterSettings;
use tributary_service::data_dir::{replacement_command, revocations};
use tributary_service::settings::{Settings, load_from};
use tributary_transport::RevocationFile;

use super::machine::{self, Own, RECENT_LINES, Setting, real_path};
use crate::admin::recovery::machine::state_directory;
use crate::cluster::layout::Layout;
use crate::cluster::processes::is_supervised;
use crate::directory::installed;
use crate::output::quoted;

const STATUS: &str = "tributary status";

pub async fn complete(layout: &Layout, findings: &mut [Finding]) {
    let processes = machine::processes(layout);
    let sudo = if machine::is_under_systemd(layout) { "sudo " } else { "" };
    // A recovery starts the processes in its own order.
    let recovers = findings.iter().any(|it| it.subject == "recovery" && it.level == Level::Error);
    for finding in findings {
        finding.cure = finding.cure.filter(|it| !recovers || *it != Cure::Restart);
        let (name, mut root) = (finding.on.clone().unwrap_or_default(), real_path(layout.root()));
        if let Some(own) = processes.iter().find(|own| own.name == name) {
            let setting = Setting::of(layout, own);
            complete_own(layout, finding, own, &setting).await;
            if let Setting::Local(whole) = setting {
                root = whole.root().to_owned();
            }
        } else if let Some(cure) = finding.cure {
            // Only its own machine knows its paths, and what starts it.
            finding.command = Some(line_anywhere(cure, &name).unwrap_or_else(|| STATUS.to_owned()));
        }
        finding.command = finding.command.take().map(|command| match finding.on {
            Some(_) => format!("{sudo}{command}"),
            None if command == STATUS => command,
            None => format!("{sudo}{}", with_directory(command, &root)),
        });
    }
}

async fn complete_own(layout: &Layout, finding: &mut Finding, own: &Own, setting: &Setting) {
    finding.on = None;
    if matches!(setting, Setting::Local(_)) && finding.subject.starts_with("certificate ") {
        finding.command = Some(format!("tributary cluster renew {}", quoted(&own.name)));
    }
    if finding.cure == Some(Cure::Restart)
        && !finding.text.contains(TOO_SLOW)
        && let Some(words) = machine::last_words(layout, own).await
    {
        finding.text = format!("{} {words}", finding.text);
        if let Some(command) = named_in(&words, layout, own) {
            // An option of the `sudo` that goes before it.
            let user = if matches!(setting, Setting::Systemd) { "-u tributary " } else { "" };
            (finding.cure, finding.command) = (None, Some(format!("{user}{command}")));
            return;
        }
        // One more restart cures no full disk.
        if !matches!(setting, Setting::Local(whole) if !is_supervised(whole)) {
            finding.cure = Some(Cure::ReadLog);
        }
    }
    let Some(cure) = finding.cure else { return };
    match (line(cure, own, setting), cure) {
        (Some(line), _) => finding.command = Some(line),
        (None, Cure::Restart) => finding.text += " Restart it, or read its log.",
        (None, _) => {}
    }
}

/// The cure that a process has named as it ended. It is made anew, because a log can quote the network.
fn named_in(words: &str, layout: &Layout, own: &Own) -> Option<String> {
    let Own { name, role, config } = own;
    let (trust_file, of_data) = match *role {
        "router" => (settings::<RouterSettings>(config).map(|it| it.tls.trust_file(name)), None),
        "relay" => (settings::<RelayConfig>(config).map(|it| it.tls.trust_file(name)), None),
        "observer" => {
            let data = settings::<ObserverConfig>(config)?.data_dir;
            (Some(revocations(&data)), Some(set_aside_command(&data)))
        }
        _ => (
            settings::<NodeConfig>(config).map(|it| revocations(&it.data_dir)),
            Some(replacement_command(role, config)),
        ),
    };
    // systemd tells the state directory only to the process.
    let files =
        trust_file.into_iter().chain([state_directory(layout).join(format!("{name}.trust"))]);
    let moves = files.filter(|it| it.exists()).map(|it| RevocationFile::set_aside_command(&it));
    moves.chain(of_data).find(|command| words.contains(&format!("`{command}`")))
}

/// `None` if they are faulty or private. The finding then still quotes the process.
fn settings<T: Settings>(config: &Path) -> Option<T> {
    load_from(config, [], &[]).ok()
}

fn line(cure: Cure, own: &Own, setting: &Setting) -> Option<String> {
    let Own { name, role, .. } = own;
    Some(match (cure, setting) {
        (Cure::Restart, Setting::Local(whole)) if is_supervised(whole) => {
            format!("tributary cluster restart {}", quoted(name))
        }
        (Cure::Restart, Setting::Local(_)) => "tributary cluster up".to_owned(),
        (Cure::Restart, Setting::Systemd) => format!("systemctl restart tributary@{role}"),
        (Cure::ReadLog, Setting::Local(whole)) => {
            format!("tail -n {RECENT_LINES} {}", quoted(whole.log(name)))
        }
        (Cure::ReadLog, Setting::Systemd) => {
            format!("journalctl -u tributary@{role} -n {RECENT_LINES}")
        }
        (Cure::SetClock, Setting::Systemd) => "timedatectl set-ntp true".to_owned(),
        _ => return line_anywhere(cure, name),
    })
}

fn line_anywhere(cure: Cure, name: &str) -> Option<String> {
    match cure {
        Cure::Wait => Some("tributary status --wait 1h".to_owned()),
        Cure::Rebuild => Some(format!("tributary node rebuild {}", quoted(name))),
        Cure::Restart | Cure::ReadLog | Cure::SetClock | Cure::Unknown => None,
    }
}

/// Adds `--cluster` if the command would choose another directory without it.
fn with_directory(command: String, root: &Path) -> String {
    let usual = std::env::var_os("TRIBUTARY_CLUSTER").map(PathBuf::from).or_else(installed);
    let is_right = usual.is_some_and(|it| real_path(&it) == root) || command.contains("--cluster ");
    match command.strip_prefix("tributary ") {
        Some(rest) if !is_right => format!("tributary --cluster {} {rest}", quoted(root)),
        _ => command,
    }
}

/// The finding, and below it what to type.
pub fn shown(view: &ClusterView, finding: &Finding) -> String {
    let line = match (&finding.command, &finding.on) {
        (Some(command), Some(name)) => {
            let host = view.process(name).map(|it| format!(" ({})", it.http.ip()));
            format!("on the machine of {name}{}, run: {command}", host.unwrap_or_default())
        }
        (Some(command), None) if command != STATUS => format!("run: {command}"),
        _ => return finding.to_string(),
    };
    format!("{finding}\n  {}", line.replace(char::is_control, " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_cure_fits_the_machine_of_its_process() {
        let root = tempfile::tempdir().unwrap();
        let layout = Layout::new(&real_path(root.path()));
        std::fs::write(root.path().join("shard-node.toml"), "spoiled\nname = \"a\"").unwrap();
        let mut findings = [
            ("a", Cure::Restart),
            ("b", Cure::Restart),
            ("a", Cure::Rebuild),
            ("b", Cure::Rebuild),
        ]
        .map(|(name, cure)| Finding::error("s", String::new()).on(name).with_cure(cure));
        complete(&layout, &mut findings).await;
        let here = format!("tributary --cluster {} node rebuild a", quoted(layout.root()));
        let expected = [
            (None, None),
            (Some("b"), Some(STATUS)),
            (None, Some(here.as_str())),
            (Some("b"), Some("tributary node rebuild b")),
        ];
        assert_eq!(
            findings.each_ref().map(|it| (it.on.as_deref(), it.command.as_deref())),
            expected
        );
        let own = machine::processes(&layout).remove(0);
        let cure = replacement_command(own.role, &own.config);
        assert_eq!(named_in(&format!("run `{cure}`"), &layout, &own), Some(cure));
        assert_eq!(named_in("run `date`", &layout, &own), None);
        let router = Own { name: "a b".to_owned(), role: "router", config: own.config.clone() };
        let path = layout.root().join("a b.trust");
        std::fs::write(&path, "").unwrap();
        let cure = format!("mv {0} {0}.damaged", quoted(&path));
        let error =
            tributary_transport::RevocationFileError::Damaged { path, reason: String::new() };
        assert_eq!(named_in(&error.to_string(), &layout, &router), Some(cure));
        let restart = |setting: Setting| line(Cure::Restart, &own, &setting).unwrap();
        assert_eq!(restart(Setting::Systemd), "systemctl restart tributary@shard-node");
        assert_eq!(restart(Setting::Local(layout)), "tributary cluster up");
    }
}

//! Old names of metrics, beside the present ones.
//!
//! Dashboards and alerts that use an old name keep working. The old series are copies, made when
//! the metrics are read.

use std::collections::BTreeMap;

/// A metric that had another name.
struct Renamed {
    name: &'static str,
    old: &'static str,
    labels: Labels,
}

/// How the labels of the old series differ.
#[derive(Clone, Copy)]
enum Labels {
    Same,
    /// The old metric was one of several, told apart by this label.
    With(&'static str),
    /// A label had another name: present, old.
    Key(&'static str, &'static str),
}

const fn renamed(name: &'static str, old: &'static str) -> Renamed {
    Renamed { name, old, labels: Labels::Same }
}

const fn raft(name: &'static str, what: &'static str) -> Renamed {
    Renamed { name, old: "tributary_raft", labels: Labels::With(what) }
}

const RENAMED: [Renamed; 21] = [
    renamed("tributary_outcomes_per_block", "tributary_block_outcomes_count"),
    renamed("tributary_writes_per_log_sync", "tributary_log_writes_per_sync_count"),
    raft("tributary_raft_term", "what=\"term\""),
    raft("tributary_raft_is_leader", "what=\"is_leader\""),
    raft("tributary_raft_commit_index", "what=\"commit\""),
    raft("tributary_raft_applied_index", "what=\"applied\""),
    raft("tributary_raft_first_index", "what=\"first\""),
    raft("tributary_raft_last_index", "what=\"last\""),
    renamed("tributary_router_requests_total", "router_requests_total"),
    renamed("tributary_router_request_seconds", "router_request_seconds"),
    renamed("tributary_router_refusals_total", "router_refusals_total"),
    renamed("tributary_router_items_per_batch", "router_batch_items_count"),
    renamed("tributary_router_batch_seconds", "router_batch_seconds"),
    renamed("tributary_router_retries_total", "router_repeats_total"),
    renamed("tributary_router_moved_total", "router_moved_total"),
    renamed("tributary_router_rerouted_items_total", "router_moves_followed_total"),
    renamed("tributary_router_routes_refreshes_total", "router_routes_refreshes_total"),
    renamed("tributary_router_routes_version", "router_routes_version"),
    renamed("tributary_router_leader_changes_total", "router_leader_changes_total"),
    Renamed {
        name: "tributary_router_queue_items",
        old: "router_queue_items",
        labels: Labels::Key("queue", "strand"),
    },
    renamed("tributary_router_requests_in_flight", "router_requests_in_flight"),
];

/// The series of an old metric.
#[derive(Default)]
struct Copies {
    kind: String,
    /// The names to use instead.
    present: Vec<&'static str>,
    lines: String,
}

/// Adds the old series to metrics in the Prometheus text format.
pub(crate) fn add_old_names(text: &mut String) {
    let mut copies = BTreeMap::<&str, Copies>::new();
    let mut present = None;
    for line in text.lines() {
        if let Some(declared) = line.strip_prefix("# TYPE ") {
            let (name, kind) = declared.split_once(' ').unwrap_or((declared, "untyped"));
            present = RENAMED.iter().find(|renamed| renamed.name == name);
            if let Some(renamed) = present {
                let copy = || Copies { kind: kind.to_owned(), ..Copies::default() };
                copies.entry(renamed.old).or_insert_with(copy).present.push(renamed.name);
            }
        } else if let Some(renamed) = present
            && let Some(rest) = line.strip_prefix(renamed.name)
            && let Some(copy) = copies.get_mut(renamed.old)
        {
            copy.lines += renamed.old;
            copy.lines += &renamed.labels.of_old(rest);
            copy.lines.push('\n');
        }
    }
    for (name, Copies { kind, present, lines }) in copies {
        text.extend(["# HELP ", name, " Deprecated: use ", &present.join(", "), ".\n"]);
        text.extend(["# TYPE ", name, " ", &kind, "\n", &lines, "\n"]);
    }
}

impl Labels {
    /// `series` is what follows the metric's name in a line: a suffix, labels and the value.
    fn of_old(self, series: &str) -> String {
        match self {
            Self::Same => series.to_owned(),
            Self::Key(present, old) => {
                series.replacen(&format!("{present}=\""), &format!("{old}=\""), 1)
            }
            Self::With(label) => match series.rsplit_once('}') {
                Some((labels, value)) => format!("{labels},{label}}}{value}"),
                None => format!("{{{label}}}{series}"),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn old_names(text: &str) -> String {
        let mut both = text.to_owned();
        add_old_names(&mut both);
        let (help, series) = both.strip_prefix(text).unwrap().split_once('\n').unwrap();
        assert!(help.starts_with("# HELP ") && help.contains(" Deprecated: use tributary_"));
        series.to_owned()
    }

    #[test]
    fn every_series_of_a_renamed_metric_has_its_old_name_too() {
        let text = "# TYPE tributary_outcomes_per_block histogram\n\
            tributary_outcomes_per_block_bucket{chain=\"1\",le=\"1\"} 3\n\
            tributary_outcomes_per_block_sum{chain=\"1\"} 3\n\
            tributary_outcomes_per_block_count{chain=\"1\"} 3\n\n\
            # TYPE tributary_blocks_total counter\n\
            tributary_blocks_total{chain=\"1\"} 3\n\n";
        let old = "# TYPE tributary_block_outcomes_count histogram\n\
            tributary_block_outcomes_count_bucket{chain=\"1\",le=\"1\"} 3\n\
            tributary_block_outcomes_count_sum{chain=\"1\"} 3\n\
            tributary_block_outcomes_count_count{chain=\"1\"} 3\n\n";
        assert_eq!(old_names(text), old);
    }

    #[test]
    fn what_was_one_metric_is_one_again() {
        let text = "# TYPE tributary_raft_term gauge\n\
            tributary_raft_term{chain=\"1\"} 7\n\n\
            # TYPE tributary_raft_is_leader gauge\n\
            tributary_raft_is_leader{chain=\"1\"} 1\n\n";
        let old = "# TYPE tributary_raft gauge\n\
            tributary_raft{chain=\"1\",what=\"term\"} 7\n\
            tributary_raft{chain=\"1\",what=\"is_leader\"} 1\n\n";
        assert_eq!(old_names(text), old);
    }

    #[test]
    fn a_label_has_its_old_name() {
        let text = "# TYPE tributary_router_queue_items gauge\n\
            tributary_router_queue_items{chain=\"1\",queue=\"0\"} 5\n";
        let old =
            "# TYPE router_queue_items gauge\nrouter_queue_items{chain=\"1\",strand=\"0\"} 5\n\n";
        assert_eq!(old_names(text), old);
    }

    #[test]
    fn no_present_name_begins_an_old_series() {
        for Renamed { name, .. } in &RENAMED {
            for suffix in ["_bucket", "_sum", "_count"] {
                let series = format!("{name}{suffix}");
                assert!(RENAMED.iter().all(|renamed| renamed.old != series), "{series}");
            }
        }
    }
}

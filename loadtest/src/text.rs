//! A result in words. The first line has rate and latency, the last lines have the verdict.

use crate::chart::short;
use crate::compare::Comparison;
use crate::latency::Percentiles;
use crate::measurement::{Generator, Goal};
use crate::mixed::keys::KeyCheck;
use crate::result::LoadResult;
use crate::search::Search;
use crate::stats::Counts;
use crate::units::{show_count, show_share};

pub fn render(result: &LoadResult, comparison: Option<&Comparison>) -> String {
    let Counts { due, sent, answered, refused, .. } = result.payments;
    let mut lines = vec![
        headline(result),
        format!("latency: {}", percentiles(result.latency())),
        format!("settlement: {}", percentiles(result.settlement_ms)),
    ];
    if result.refusal_ms.samples > 0 {
        lines.push(format!("overloaded: {}", percentiles(result.refusal_ms)));
    }
    lines.push(format!("payments: {due} due, {sent} sent, {answered} answered, {refused} refused"));
    lines.extend(result.outcomes.iter().map(|(outcome, count)| format!("{outcome}: {count}")));
    if let Some(end) = result.pending.filter(|_| result.payments.pending > 0) {
        let committed = result.payments.pending.saturating_sub(end.refused);
        lines.push(format!(
            "pending: none left, {committed} committed later, {} refused later",
            end.refused
        ));
    }
    lines.extend(result.sent_by_type.iter().map(|(name, count)| format!("{name}: {count} sent")));
    if let Some(accepted) = result.accepted_per_second.filter(|_| result.payments.pending > 0) {
        let at_once = result.payments_per_second;
        lines.push(format!("rates: {accepted:.0}/s accepted, {at_once:.0}/s committed at once"));
    }
    if let Some(KeyCheck { repeated, replayed, .. }) = result.keys {
        lines.push(format!("keys: {repeated} repeated, {replayed} got their first answer"));
    }
    if result.goal.rate.is_some() {
        lines.push(format!("generator: at most {:.1} ms late", result.generator_late_ms_max));
    }
    if let Some(comparison) = comparison {
        lines.push(format!("compared with {}:", comparison.name));
        for row in &comparison.rows {
            let (earlier, now) = (short(row.earlier), short(row.now));
            lines.push(format!("  {}: {earlier} -> {now} ({})", row.name, row.change()));
        }
        lines.extend(comparison.caveats.iter().map(|caveat| format!("  {caveat}")));
    }
    lines.extend(forecasts(result));
    lines.extend(result.verdict.iter().map(|one| format!("{}: {}", one.word(), goal(result))));
    let indent = if result.verdict.is_some() { "  " } else { "" };
    lines.extend(findings(result).iter().map(|finding| format!("{indent}{finding}")));
    lines.join("\n") + "\n"
}

/// How long memory, disks and limits would last.
pub fn forecasts(result: &LoadResult) -> impl Iterator<Item = String> {
    let sentences = result.outlook.sentences(result.goal.duration_seconds);
    sentences.into_iter().map(|sentence| format!("forecast: {sentence}"))
}

/// What the load asked of the cluster.
pub fn goal(result: &LoadResult) -> String {
    let Goal { rate, duration_seconds, p99_below_ms } = result.goal;
    let rate = rate.map_or_else(
        || "as many payments as possible".to_owned(),
        |rate| format!("{} payments/s", show_count(rate)),
    );
    let limit = p99_below_ms.map(|ms| format!(" with p99 below {ms} ms")).unwrap_or_default();
    let parts = match &result.generators[..] {
        [Generator { part: Some(part), .. }] if part.count > 1 => {
            format!(" (only part {part}: --merge judges the whole load)")
        }
        [] | [_] => String::new(),
        all => format!(", from {} generators", all.len()),
    };
    format!("{rate} for {duration_seconds} s{limit}{parts}")
}

/// Why the load failed, what its limit was, and what the search found.
pub fn findings(result: &LoadResult) -> Vec<String> {
    let mut findings: Vec<_> = result.verdict.iter().flat_map(|one| one.reasons.clone()).collect();
    findings.extend(result.bottleneck.sentences());
    match &result.search {
        Some(search) if result.errors.is_empty() => findings.extend(search_findings(search)),
        Some(_) => findings.push("an error ended the search".to_owned()),
        None => {}
    }
    findings
}

fn search_findings(search: &Search) -> Vec<String> {
    let Some(rate) = search.max_rate else { return vec!["no rate held".to_owned()] };
    let mut findings = vec![format!("highest rate that held: {} payments/s", show_count(rate))];
    match search.lowest_failure() {
        Some(trial) => {
            let reasons = trial.verdict.reasons.join("; ");
            findings.push(format!("at {} payments/s: {reasons}", show_count(trial.rate)));
            findings.extend(trial.bottleneck.sentences());
        }
        None => findings.push("the search reached --up-to: the cluster may hold more".to_owned()),
    }
    findings
}

/// The payments that the rate leaves out, such as `97.0 % refused`. `None` if all were committed.
pub fn uncommitted(result: &LoadResult) -> Option<String> {
    let counts = &result.payments;
    let later =
        result.pending.map_or(("pending", counts.pending), |end| ("refused later", end.refused));
    let others = counts.failures().chain((later.1 > 0).then_some(later));
    let shares = others.map(|(what, count)| format!("{} {what}", show_share(count, counts.due)));
    shares.reduce(|all, one| format!("{all}, {one}"))
}

fn headline(result: &LoadResult) -> String {
    let (rate, p99) = (result.rate(), result.latency().p99);
    let others = uncommitted(result).map(|others| format!("; not in this rate: {others}"));
    format!("{rate:.0} payments/s, p99 {p99:.1} ms{}", others.unwrap_or_default())
}

fn percentiles(Percentiles { samples, p50, p90, p99, p999, max }: Percentiles) -> String {
    if samples == 0 {
        return "not measured".to_owned();
    }
    format!(
        "p50 {p50:.1} ms, p90 {p90:.1}, p99 {p99:.1}, p99.9 {p999:.1}, max {max:.1}; \
         {samples} samples"
    )
}

#[cfg(test)]
mod tests {
    use tributary_client::OutcomeCode;

    use super::*;
    use crate::pending::PendingEnd;
    use crate::samples::{PAID, REFUSED, measurement};

    #[test]
    fn pending_payments_count_once_they_are_committed() {
        let mut load = measurement([0, 0, 2], vec![Ok(OutcomeCode::InTransit); 100]);
        assert!(headline(&LoadResult::of(&load)).ends_with("% pending"));
        load.pending = Some(PendingEnd { refused: 10, seconds: 2.0 });
        let text = render(&LoadResult::of(&load), None);
        assert!(text.starts_with("45 payments/s, p99 2.0 ms; not in this rate: 10.0 % refused"));
        assert!(text.contains("rates: 100/s accepted, 0/s committed at once"), "{text}");
        assert!(text.contains("pending: none left, 90 committed later, 10 refused"), "{text}");
        assert!(text.contains("settlement: not measured\n"), "{text}");
    }

    #[test]
    fn the_headline_names_refusals_and_does_not_count_them() {
        let codes = [vec![PAID; 3], vec![REFUSED; 97]].concat();
        let text = render(&LoadResult::of(&measurement([0, 0, 2], codes)), None);
        assert!(text.starts_with("3 payments/s, p99 2.0 ms; not in this rate: 97.0 % refused\n"));
        let verdict = "FAIL: 100 payments/s for 1 s with p99 below 50 ms\n  \
                       97 of 100 payments were refused (97.0 %)\n";
        assert!(text.ends_with(verdict), "{text}");
    }
}

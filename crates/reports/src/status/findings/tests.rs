//! The findings for the answers of a small cluster.

use tributary_client::{
    ChainId, InstitutionEntry, InstitutionId, MemberCas, SigningKey, TrustList,
};
use tributary_service::Topology;
use tributary_service::gateways::Heard;
use tributary_service::limits::{Limit, LimitUse};
use tributary_service::status::{
    BackupStatus, LedgerReport, NodeStatus, ProcessStatus, ReplicaReport, SignerStatus,
};

use super::*;
use crate::status::ask::{Answer, Answers};
use crate::status::ask_router::RouterAnswers;
use crate::status::{processes, stops};

/// Nodes a, b and c have chain 1, which a leads. `change` makes b ill. This machine's clock is
/// an hour late.
fn findings(change: impl Fn(&mut ProcessStatus, &mut i64)) -> Vec<String> {
    findings_with(RouterAnswers::default(), change)
}

fn findings_with(
    router: RouterAnswers,
    change: impl Fn(&mut ProcessStatus, &mut i64),
) -> Vec<String> {
    texts(&view_of(&["a", "b", "c"], None, router, change))
}

fn texts(view: &ClusterView) -> Vec<String> {
    of(view, TimeMs::new(1_000)).iter().map(Finding::to_string).collect()
}

fn view_of(
    names: &[&str],
    bft_round: Option<u32>,
    router: RouterAnswers,
    change: impl Fn(&mut ProcessStatus, &mut i64),
) -> ClusterView {
    let node = |(at, name)| {
        format!(
            "[[node]]\nname = '{name}'\nrole = 'shard-node'\naddress = '127.0.0.1:1{at}'\n\
             http = '127.0.0.1:2{at}'\nreplicas = [{{ chain = 1, validator = {at} }}]\n"
        )
    };
    let text: String = names.iter().enumerate().map(node).collect();
    let topology = Topology { uses_bft: bft_round.is_some(), ..toml::from_str(&text).unwrap() };
    let mut answers = Answers { router, ..Answers::default() };
    for process in processes(&topology) {
        let report =
            ReplicaReport { leader: Some(0), votes: true, bft_round, ..Default::default() };
        let replicas = [(ChainId::new(1), report)].into();
        let node = Some(NodeStatus { replicas, ..NodeStatus::default() });
        let (mut status, mut ahead) = (ProcessStatus { node, ..Default::default() }, 3_600_000);
        if process.name == "b" {
            change(&mut status, &mut ahead);
        }
        answers.processes.push((process, Answer::Status(Box::new(status), ahead)));
    }
    ClusterView::of(&topology, answers)
}

fn node(status: &mut ProcessStatus) -> &mut NodeStatus {
    status.node.as_mut().unwrap()
}

#[test]
fn each_illness_of_a_machine_is_one_finding() {
    assert_eq!(findings(|_, _| {}), [""; 0]);
    assert_eq!(
        findings(|_, ahead| *ahead -= 2_500),
        ["warning: the clock of b is off by -2.500 s: set it by NTP."]
    );
    assert_eq!(
        findings(|it, _| it.certificate_ends_ms = Some(86_400_000)),
        ["warning: the certificate of b ends on 1970-01-02: renew it."]
    );
    assert!(findings(|it, _| it.certificate_ends_ms = Some(5))[0].starts_with("error: "));
    let disk = Disk { free_bytes: 9 << 30, size_bytes: 100 << 30 };
    assert_eq!(
        findings(|it, _| node(it).disks = [("log".to_owned(), disk)].into()),
        ["warning: the disk of b has 9.00 GiB of 100.00 GiB free: add space."]
    );
    let small = Disk { free_bytes: 1 << 30, size_bytes: 4 << 30 };
    assert_eq!(findings(|it, _| node(it).disks = [("log".to_owned(), small)].into()).len(), 1);
    assert_eq!(
        findings(|it, _| node(it).packs_problem = Some("the pack p is missing".to_owned())),
        ["warning: b has a problem with its old blocks: the pack p is missing."]
    );
    let cut = findings(|it, _| node(it).peers = [("c".to_owned(), false)].into());
    assert!(cut[0].starts_with("warning: b is not connected to c"), "{cut:?}");
}

#[test]
fn a_cancelled_chain_only_needs_to_be_removed() {
    let router = RouterAnswers { cancelled: vec![ChainId::new(1)], ..Default::default() };
    let found = findings_with(router, |it, _| it.reasons = vec!["no leader".to_owned()]);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].starts_with("warning: ") && found[0].contains("chains cancel 1"));
}

#[test]
fn a_broken_link_is_named() {
    assert_eq!(
        findings(|it, _| it.detours = [("c".to_owned(), "a".to_owned())].into()),
        ["warning: the link between b and c is broken: b reaches c through a. Check that UDP \
          passes in both directions, and stop no machine until then."]
    );
}

#[test]
fn what_is_full_soon_is_one_warning() {
    let told = |window_seconds: u64, days: u64| {
        let disk = |directory| {
            serde_json::json!({
                "resource": "disk", "directory": directory, "max": 1,
                "window_seconds": window_seconds, "full_in_seconds": days * 86_400,
            })
        };
        let forecasts = ["data", "log"].map(|it| serde_json::from_value(disk(it)).unwrap());
        findings(|it, _| node(it).forecasts = forecasts.to_vec())
    };
    let expected = "warning: at this rate the disk of b is full in 9 days, judging by the last 24 \
                    hours. Add space.";
    assert_eq!(told(86_400, 9), [expected]);
    assert_eq!([told(86_400, 14), told(3_600, 9)], [[""; 0]; 2]);
}

#[test]
fn a_leader_that_cannot_commit_is_an_error_of_its_chain() {
    let stuck = findings(|status, _| {
        status.reasons = vec!["chain 1 cannot\u{1b}[2J commit".to_owned()];
        let problem = status.reasons.first().cloned();
        let report = node(status).replicas.get_mut(&ChainId::new(1)).unwrap();
        *report = ReplicaReport { leader: Some(1), term: 2, problem, ..report.clone() };
    });
    assert_eq!(stuck[0], "error: chain 1 does not commit. Its replicas give their reasons below.");
    assert_eq!(stuck[1], "error: b is not ready: chain 1 cannot [2J commit.");
}

fn ledger(limits: &[LimitUse]) -> LedgerReport {
    let (validators, limits) = (vec![0, 1, 2], limits.to_vec());
    LedgerReport { validators, validators_most: 3, limits, ..LedgerReport::default() }
}

fn findings_of(ledger: &LedgerReport) -> Vec<String> {
    texts(&view_with(ledger))
}

fn view_with(ledger: &LedgerReport) -> ClusterView {
    view_of(&["a", "b", "c"], None, RouterAnswers::default(), |it, _| {
        node(it).replicas.values_mut().for_each(|it| it.ledger = Some(ledger.clone()));
    })
}

#[test]
fn a_limit_of_a_chain_warns_before_it_refuses() {
    let institution = Some(InstitutionId::new(2));
    let keys = |used| findings_of(&ledger(&[LimitUse { institution, ..Limit::KEYS.at(used, 10) }]));
    assert_eq!(keys(7), [""; 0]);
    assert_eq!(
        keys(8),
        [
            "warning: chain 1 has 8 of at most 10 keys of institution 2, and at the limit will refuse \
          payments with a new key. Raise the limit with `tributary rules set --keys-max N`."
        ]
    );
    let full = "error: chain 1 has 10 of at most 10 keys of institution 2, and refuses payments";
    assert!(keys(10)[0].starts_with(full));
    for limit in Limit::ALL {
        assert!(findings_of(&ledger(&[limit.at(8, 10)]))[0].contains(limit.advice));
    }
    let later = LimitUse { limit: "widgets".to_owned(), ..LimitUse::default() };
    assert!(findings_of(&ledger(&[later]))[0].contains("0 of at most 0 widgets, and refuses more"));
}

#[test]
fn a_full_queue_of_a_process_is_a_warning() {
    let full = Limit::NODE_INPUTS.at(4, 4).for_chain(ChainId::new(1));
    assert_eq!(
        findings(|it, _| it.limits = vec![full.clone()]),
        ["warning: b has 4 of at most 4 waiting inputs for chain 1, and refuses further batches. \
          Look for a slow disk or a busy CPU."]
    );
}

#[test]
fn a_sum_over_institutions_proves_no_refusal_unless_the_limit_is_zero() {
    let told = |used, max| {
        let ledgers = [(ChainId::new(1), ledger(&[Limit::KEYS.at(used, max)]))].into();
        findings_with(RouterAnswers { ledgers, ..RouterAnswers::default() }, |_, _| {}).concat()
    };
    assert!(told(12, 10).starts_with("warning: chain 1 has 12 keys of all institutions, and each"));
    assert!(told(0, 0).starts_with("error: chain 1 has 0 of at most 0 keys, and refuses"));
}

#[test]
fn a_chain_that_has_lost_its_spare_validator_is_a_warning() {
    let with = |validators: &[u16], validators_most| {
        findings_of(&LedgerReport {
            validators: validators.to_vec(),
            validators_most,
            ..ledger(&[])
        })
    };
    assert_eq!(
        with(&[0], 3),
        ["warning: chain 1 has 1 validator where it had 3: one fault stops it. Run `tributary \
          validators add --chain 1`."]
    );
    assert!(with(&[0, 1], 3)[0].contains("2 validators where it had 3"));
    // A replacement adds before it removes.
    assert_eq!([with(&[0, 1, 2], 4), with(&[0], 2), with(&[0], 1)].concat(), [""; 0]);
    assert!(with(&[0, 1, 3], 4)[0].contains("3 validators, but the topology places only 2"));
}

#[test]
fn old_rules_and_frozen_channels_are_findings() {
    let frozen = vec![ChainId::new(2)];
    let found = findings_of(&LedgerReport { lacks_terms: true, frozen, ..ledger(&[]) });
    assert!(found[0].starts_with("error: chain 1 takes no messages of chain 2"), "{found:?}");
    assert!(found[1].starts_with("warning: the rules of chain 1 are too old for keys"));
}

#[test]
fn a_revoked_key_is_an_error_before_its_router_has_noticed() {
    let (id, [key, other]) =
        (InstitutionId::new(1), [1, 2].map(|it| SigningKey::from_seed([it; 32]).public()));
    let with = |keys| {
        let entry = InstitutionEntry { id, name: "alpha".parse().unwrap(), operator: false, keys };
        let router =
            RouterAnswers { own: Some(id), institutions: Some(vec![entry]), ..Default::default() };
        let signer = SignerStatus { institution: id, key, is_registered: Some(true) };
        findings_with(router, |it, _| it.signer = Some(signer))
    };
    assert_eq!(with(vec![other, key]), [""; 0]);
    let [replaced] = &with(vec![other])[..] else { panic!("one finding") };
    assert!(replaced.starts_with(&format!("error: b is not ready: its signing key {key} is not")));
    assert!(with(Vec::new())[1].starts_with("error: institution alpha cannot pay: its last"));
}

/// The status of a node of commit 411897f, shortened.
#[test]
fn a_status_without_the_newer_fields_is_read() {
    let old = r#"{"name":"b","reasons":[],"node":{"drained":false,"replicas":{"1":
        {"leader":0,"term":0,"height":4,"votes":true,"should_lead":false,"problem":null}}}}"#;
    assert_eq!(findings(|it, _| *it = serde_json::from_str(old).unwrap()), [""; 0]);
}

#[test]
fn a_chain_with_slots_and_older_rules_than_another_is_a_warning() {
    let with = |versions: [Option<u64>; 3]| {
        let chain = |(number, rules_in_use)| ChainView {
            is_spare: false,
            chain: ChainId::new(number),
            commits: true,
            leader: None,
            term: 1,
            height: None,
            replicas: Vec::new(),
            ledger: Some(LedgerReport { rules_in_use, ..LedgerReport::default() }),
            ledger_is_from_router: false,
            engine: Default::default(),
        };
        let chains: Vec<_> = (1..).zip(versions).map(chain).collect();
        payments::of_unequal_rules(&chains).iter().map(Finding::to_string).collect::<Vec<_>>()
    };
    assert_eq!([with([Some(7); 3]), with([Some(8), Some(8), None])].concat(), [""; 0]);
    assert_eq!(
        with([Some(8), None, Some(7)]),
        [
            "warning: chain 3 has version 7 of the rules, and others have 8: accounts there lack the \
          newer rules. Run `tributary rules upgrade`."
        ]
    );
}

#[test]
fn one_node_of_a_bft_chain_can_neither_frame_another_nor_claim_the_lead() {
    let names = ["a", "b", "c", "d", "e", "f", "g"];
    let view = view_of(&names, Some(0), RouterAnswers::default(), |status, _| {
        let lie = ReplicaReport {
            leader: Some(1),
            term: 9,
            height: 99,
            votes: true,
            double_signers: vec![2],
            ..Default::default()
        };
        node(status).replicas.insert(ChainId::new(1), lie);
    });
    let chain = &view.chains[0];
    assert_eq!((chain.leader.as_deref(), chain.term, chain.height), (Some("a"), 0, Some(0)));
    assert_eq!((chain.engine.bears().as_str(), chain.quorum()), ("2 down or lying", 5));
    assert_eq!(
        texts(&view),
        [
            "warning: b reports a double signature on chain 1 that could not be verified. If routers \
          and chains answer, distrust b."
        ]
    );
}

#[test]
fn one_node_cannot_pass_a_raft_chain_off_as_bft() {
    let view = view_of(&["a", "b", "c"], None, RouterAnswers::default(), |status, _| {
        node(status).replicas.values_mut().for_each(|it| it.bft_round = Some(0));
    });
    assert_eq!(view.chains[0].engine.bears(), "1 down");
}

#[test]
fn an_institution_with_more_seats_than_the_chain_bears_is_a_warning() {
    let with = |names: &[&str], bft_round| {
        let (institution, name) = (InstitutionId::new(1), "x".parse().unwrap());
        let members = vec![MemberCas { institution, name, cas: Vec::new() }];
        let owners = Some(TrustList { members, ..TrustList::default() });
        let router = RouterAnswers { owners, ..RouterAnswers::default() };
        texts(&view_of(names, bft_round, router, |_, _| {})).concat()
    };
    let five = ["x-1", "x-2", "c", "d", "e"];
    assert_eq!([with(&five, None), with(&five[1..], Some(0))], ["", ""]);
    assert!(
        with(&five, Some(0))
            .contains("x runs 2 of the 5 validators of chain 1, which bears 1 down or")
    );
    assert!(with(&five[..3], None).contains("So x alone can stop it."));
}

#[test]
fn no_gate_approves_the_stop_of_a_node_that_connects_the_others() {
    let with = |change: fn(&mut ProcessStatus)| {
        view_of(&["a", "b", "c"], None, RouterAnswers::default(), |it, _| change(it))
    };
    let needed = |view: &ClusterView| {
        let needed =
            ["a", "b", "c"].into_iter().filter(|it| stops::obstacle(view, &[*it]).is_some());
        let needed: String = needed.collect();
        assert_eq!(stops::obstacle_to_restarts(view).is_none(), needed.is_empty());
        needed
    };
    assert_eq!(needed(&with(|_| {})), "");
    assert_eq!(needed(&with(|it| node(it).drained = true)), "ac");
    assert_eq!(needed(&with(|it| node(it).peers = [("c".into(), false)].into())), "a");
    let detour = with(|it| it.detours = [("c".into(), "a".into())].into());
    assert_eq!(needed(&detour), "a");
    assert_eq!(["a", "c"].map(|it| stops::check_no_detour(&detour, &[it]).is_ok()), [false, true]);
    let mut hidden = with(|it| node(it).carries_detours = true);
    (hidden.processes[0].state, hidden.processes[0].status) = (State::Hidden, None);
    assert_eq!(needed(&hidden), "b");
}

#[test]
fn an_overdue_backup_is_a_warning() {
    let with = |minutes: u64, is_continuous| {
        let backup = BackupStatus { age_ms: minutes * 60_000, is_continuous };
        findings(|it, _| node(it).backups = [("vault".into(), backup)].into()).concat()
    };
    assert_eq!([with(1, true), with(24 * 60, false)], ["", ""]);
    assert!(with(2, true).starts_with("warning: the last backup by \"vault\" ended 2 minutes ago"));
    assert!(with(27 * 60, false).ends_with("Run `tributary backup create`."));
}

#[test]
fn a_member_that_has_left_needs_neither_a_key_nor_a_connection() {
    let id = InstitutionId::new(4);
    let with = |validators: &[u16]| {
        let (name, keys) = ("x".parse().unwrap(), Vec::new());
        let institutions = Some(vec![InstitutionEntry { id, name, operator: false, keys }]);
        let (validators, departed) = (validators.to_vec(), vec![(id, "x".to_owned())]);
        let ledgers =
            [(ChainId::new(1), LedgerReport { validators, departed, ..ledger(&[]) })].into();
        let router = RouterAnswers { own: Some(id), institutions, ledgers, ..Default::default() };
        texts(&view_of(&["a", "b", "c", "x-1"], None, router, |it, _| {
            node(it).peers = [("x-1".into(), false)].into();
        }))
    };
    let [idle] = &with(&[0, 1, 2])[..] else { panic!("one finding") };
    assert!(idle.starts_with("warning: x-1 belongs to x, which has left"), "{idle}");
    let [voter] = &with(&[0, 1, 2, 3])[..] else { panic!("one finding") };
    assert!(voter.starts_with("error: ") && voter.contains("validators replace 3 --chain 1"));
}

#[test]
fn a_ready_process_reports_a_limited_number_of_findings_under_its_own_name() {
    let found = findings(|status, _| {
        status.findings = vec![Finding::warning("w", "is slow.".to_owned()); OWN_FINDINGS_MAX];
        status.findings.push(Finding::error("e", "is stuck.".to_owned()));
    });
    assert_eq!(found.len(), OWN_FINDINGS_MAX);
    assert_eq!(found[..2], ["error: b is stuck.", "warning: b is slow."]);
}

#[test]
fn only_a_chain_that_has_lost_too_many_disks_is_told_to_restore() {
    let names = ["a", "b", "c", "d"];
    for (all, empty, silent, expected) in [
        (3, 2, 0, "lost 2 of its 3 disks (a, b), so waiting cannot help"),
        (4, 2, 0, "lost 2 of its 4 disks (a, b), so waiting cannot help"),
        (3, 1, 1, "It needs 2 intact ones: start or reconnect b."),
        (3, 1, 0, "Its replicas give their reasons below."),
    ] {
        let mut view =
            view_of(&names[..all], (all == 4).then_some(0), RouterAnswers::default(), |_, _| {});
        view.chains[0].commits = false;
        for process in &mut view.processes[..empty] {
            process.reasons =
                vec!["chain 1 recovers from a lost disk and has 0 entries".to_owned()];
        }
        for (at, replica) in view.chains[0].replicas[..empty + silent].iter_mut().enumerate() {
            replica.report = (at < empty).then(ReplicaReport::default);
        }
        assert!(texts(&view)[0].contains(expected), "{:?}", texts(&view));
        assert_eq!(is_lost(&view, &view.chains[0]), empty == 2);
        view.chains[0].replicas[2].node = "other".to_owned();
        (view.processes[2].role, view.processes[2].state) = ("relay", State::NoAnswer);
        let cure = of_state(&view, &view.processes[2]).unwrap().cure;
        assert_eq!(cure, (empty < 2).then_some(Cure::Restart));
    }
}

#[test]
fn a_chain_whose_replicas_are_all_outsiders_is_told_to_correct_its_topology() {
    let mut view = view_of(&["a", "b", "c"], None, RouterAnswers::default(), |_, _| {});
    view.chains[0].commits = false;
    for replica in &mut view.chains[0].replicas {
        replica.report = Some(ReplicaReport { votes: false, ..ReplicaReport::default() });
    }
    assert!(texts(&view)[0].contains("No node in the topology"), "{:?}", texts(&view));
}

#[test]
fn a_gateway_is_missed_only_if_no_router_of_its_institution_hears_it() {
    let with = |reports: &[(InstitutionId, &str, u64, bool)]| {
        let mut view = view_of(&["a", "b", "c"], None, RouterAnswers::default(), |_, _| {});
        for (router, &(institution, name, silent_ms, fails)) in
            view.processes.iter_mut().zip(reports)
        {
            let (status, key) =
                (router.status.as_mut().unwrap(), SigningKey::from_seed([1; 32]).public());
            status.signer = Some(SignerStatus { institution, key, is_registered: Some(true) });
            status.gateways.insert(name.to_owned(), Heard { silent_ms, fails });
        }
        texts(&view).concat()
    };
    let [own, other] = [1, 2].map(InstitutionId::new);
    let silent = (own, "g", 9_000, true);
    assert_eq!([with(&[]), with(&[silent, (own, "g", 0, false)])], ["", ""]);
    assert!(with(&[silent, (other, "g", 0, false)]).contains("Payments over HTTP fail"));
    assert!(with(&[silent, (own, "h", 0, false)]).contains("Another one runs"));
    assert!(with(&[(own, "g", 0, true)]).ends_with("has just failed requests."));
}

#[test]
fn the_network_is_not_blamed_for_a_node_that_does_not_run() {
    for (state, status) in
        [(State::NotReady, Some(ProcessStatus::default())), (State::NoAnswer, None)]
    {
        let mut view = view_of(&["a", "b", "c"], None, RouterAnswers::default(), |it, _| {
            node(it).peers = [("c".into(), false)].into();
            it.detours = [("c".into(), "a".into())].into();
        });
        (view.processes[2].state, view.processes[2].status) = (state, status);
        view.processes[2].reasons = vec!["connection refused".to_owned()];
        view.chains[0].replicas[2].report = None;
        let found = texts(&view).concat();
        assert!(found.starts_with("error: c ") && !found.contains("UDP"), "{found}");
    }
}

#[test]
fn no_gate_counts_on_validators_that_the_topology_lacks() {
    let view = view_with(&LedgerReport { validators: (0..5).collect(), ..ledger(&[]) });
    for why in [stops::obstacle_to_restarts(&view), stops::obstacle(&view, &["a"])] {
        assert!(why.unwrap().contains("topology lacks"));
    }
}

#[test]
fn a_spare_chain_is_known_without_a_router() {
    let spare = LedgerReport { spare_chains: vec![ChainId::new(1)], ..ledger(&[]) };
    assert_eq!([spare, ledger(&[])].map(|it| view_with(&it).chains[0].is_spare), [true, false]);
}

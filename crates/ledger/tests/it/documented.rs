//! The manual calls an outcome refused only if it is final. A reader begins a new attempt after it.

use std::path::Path;

use tributary_ledger::is_remembered;
use tributary_types::OutcomeCode;

fn result_of(code: OutcomeCode) -> &'static str {
    match code {
        OutcomeCode::Expired => "ask",
        _ if code.is_committed() => "`paid`",
        _ if code.is_hold_or_void() => "`held`, `voided`",
        _ if code.is_pending() => "`pending`",
        _ if is_remembered(code) => "`refused`",
        _ => "`not_accepted`",
    }
}

#[test]
fn the_table_of_outcomes_has_the_right_result_for_each_code() {
    let package = std::env::var_os("CARGO_MANIFEST_DIR").unwrap();
    let page = std::fs::read_to_string(Path::new(&package).join("../../docs/PAYMENTS.md")).unwrap();
    let rows = page.split_once("\n## Outcomes").unwrap().1.lines();
    let mut listed = Vec::new();
    for row in rows.filter(|row| row.starts_with("| `")) {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        for name in cells[1].split(", ").map(|name| name.trim_matches('`')) {
            let code = *OutcomeCode::ALL.iter().find(|code| code.as_str() == name).expect(name);
            assert_eq!(cells[2], result_of(code), "{name}");
            listed.push(code);
        }
    }
    let mut not_final = OutcomeCode::ALL.iter().filter(|code| !is_remembered(**code));
    // A router answers a malformed record itself.
    assert!(not_final.all(|code| listed.contains(code) || *code == OutcomeCode::Malformed));
}

//! The manual calls an outcome refused only if it is final. A reader begins a new attempt after it.

use std::path::Path;

use tributary_ledger::is_remembered;
use tributary_types::OutcomeCode;

fn result_of(code: OutcomeCode) -> &'static str {
    match code {
        OutcomeCode::Expired => "ask",
        OutcomeCode::Held => "`held`",
        OutcomeCode::Voided => "`voided`",
        _ if code.is_committed() => "`paid`",
        _ if code.is_pending() => "`pending`",
        _ if is_remembered(code) => "`refused`",
        _ => "`not_accepted`",
    }
}

#[test]
fn the_table_of_outcomes_has_the_right_result_for_each_code() {
    let package = std::env::var_os("CARGO_MANIFEST_DIR").unwrap();
    let page = Path::new(&package).join("../../docs/reference/outcomes.md");
    let page = std::fs::read_to_string(page).unwrap();
    for code in OutcomeCode::ALL {
        let row = format!("\n| `{code}` | {} |", result_of(*code));
        assert!(page.contains(&row), "the page lacks:{row}");
    }
}

//! Measures the ledger alone, on one core and in memory. The times include the roots.
//!
//! ```text
//! cargo run --release -p tributary-ledger --example execution [WHAT] [SIZE] [--json]
//! … execution turns PROGRAM [SIZE]
//! ```
//!
//! | WHAT | SIZE | what is measured |
//! | --- | --- | --- |
//! | `execute` (default) | accounts | payments/s through `Ledger::execute`, without settlements |
//! | `audit` | accounts | payments/s when a chain is verified from the bytes of its blocks |
//! | `credits` | merchants | rows of statements per second that the HF chain credits |
//! | `memory` | accounts | bytes per account, and per id in the window |
//! | `terms` | accounts | time, bytes and memory of keys, holds, splits and refunds |
//! | `turns` | accounts | the duration of blocks relative to another build, PROGRAM, which runs in turns with this one |
//! | `answer` | accounts | the duration of one block per line of stdin, for `turns` |
//! | `instructions` | a case | a fixed piece of work for callgrind; all cases without SIZE |
//!
//! Every block is full. Bodies are prepared and signed before the measurement. With `--json` the
//! figures are one line of JSON.

mod audit;
mod credits;
mod execute;
mod fixture;
mod instructions;
mod memory;
mod settle;
mod terms;
mod turns;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

const ACCOUNTS_DEFAULT: usize = 1_000_000;
const MERCHANTS_DEFAULT: usize = 1_000;

/// Figures by name. The name ends with the unit.
type Figures = BTreeMap<String, f64>;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut words: Vec<String> = std::env::args().skip(1).collect();
    let is_json = words.iter().any(|word| word == "--json");
    words.retain(|word| word != "--json");
    let word = |place: usize| words.get(place).map(String::as_str);
    let what = word(0).unwrap_or("execute");
    if what == "instructions" {
        return instructions::run(word(1));
    }
    let place_of_size = if what == "turns" { 2 } else { 1 };
    let size: Option<usize> = word(place_of_size).map(str::parse).transpose()?;
    let accounts = size.unwrap_or(ACCOUNTS_DEFAULT);
    let figures = match what {
        "turns" => {
            let other = word(1).ok_or("turns: the other program is missing")?;
            return turns::compare(Path::new(other), accounts);
        }
        "answer" => return turns::answer(accounts),
        "execute" => execute::measure(accounts),
        "audit" => audit::measure(accounts),
        "credits" => credits::measure(size.unwrap_or(MERCHANTS_DEFAULT)),
        "terms" => terms::measure(accounts)?,
        "memory" => memory::measure(accounts)?,
        other => return Err(format!("unknown measurement: {other}").into()),
    };
    if is_json {
        println!("{}", serde_json::to_string(&figures)?);
    } else {
        for (name, figure) in &figures {
            println!("{name}: {figure:.0}");
        }
    }
    Ok(())
}

/// Items per second over all rounds.
fn rate(items: usize, spent: Duration) -> f64 {
    f64::from(u32::try_from(items).unwrap_or(u32::MAX)) / spent.as_secs_f64()
}

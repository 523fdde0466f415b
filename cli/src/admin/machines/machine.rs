//! Groups processes into machines by their names, and shows them.

use anyhow::{Result, bail};
use serde_json::json;
use tributary_client::ListedProcess;
pub use tributary_service::topology::addresses::machine_of_name;

use crate::output::{Format, Rows, print};

pub fn machine_of(process: &ListedProcess) -> &str {
    machine_of_name(process.name.as_str())
}

pub fn check_known(processes: &[ListedProcess], machine: &str) -> Result<()> {
    let mut all: Vec<_> = processes.iter().map(machine_of).collect();
    all.sort_unstable();
    all.dedup();
    if !all.contains(&machine) {
        bail!("there is no machine {machine}. The machines: {}", all.join(", "));
    }
    Ok(())
}

pub fn list(processes: &[ListedProcess], format: Format) -> Result<()> {
    let mut processes: Vec<_> = processes.iter().collect();
    processes.sort_by_key(|process| (machine_of(process), process.kind));
    let mut rows = Rows::new(&["machine", "role", "address", "institution", "validators"]);
    let mut documents = Vec::new();
    for process in processes {
        let ListedProcess { name, kind, address, http, institution, replicas, .. } = process;
        let places: Vec<_> =
            replicas.iter().map(|it| format!("{}/{}", it.chain, it.validator)).collect();
        let (machine, number) = (machine_of(process), institution.map(|it| it.to_string()));
        let reached_at = address.as_ref().unwrap_or(http).to_string();
        rows.push(vec![
            machine.to_owned(),
            kind.to_string(),
            reached_at,
            number.unwrap_or_default(),
            places.join(","),
        ]);
        documents.push(json!({
            "machine": machine, "process": name, "role": kind, "address": address, "http": http,
            "institution": institution, "replicas": replicas,
        }));
    }
    print(format, &rows, &documents)
}

//! `charter show` and `charter log`.

use anyhow::Result;
use serde_json::json;
use tributary_client::{Act, ActionClass, Client, Member, Requirement, Resolution};
use tributary_reports::charter::log::read_acts;
use tributary_reports::charter::words;
use tributary_reports::times::iso;

use super::proposals::summary;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print, print_line};
use crate::times::period_text;

pub async fn charter(client: &Client, format: Format) -> Result<()> {
    let view = client.admin().governance(client.genesis().hf_chain()).await?.value;
    let mut members = Rows::new(&["member", "number", "governing_key"]);
    let Some(charter) = view.charter else {
        tell(&format!("note: {}", words::NO_CHARTER));
        return print(format, &members, &());
    };
    for Member { institution, name, governing_key } in &charter.members {
        members.push(vec![name.to_string(), institution.to_string(), governing_key.to_string()]);
    }
    let (mut classes, mut requirements) = (Rows::new(&["class", "threshold", "delay"]), json!({}));
    for class in ActionClass::ALL {
        let needed @ Requirement { threshold, delay_ms } = charter.requirements.of(class);
        let delay = (delay_ms > 0).then(|| period_text(delay_ms));
        classes.push(cells![class.name(), threshold.to_string(), delay]);
        requirements[class.name()] = json!(needed);
    }
    let document = json!({
        "members": charter.members, "requirements": requirements, "unapproved_chains": view.unapproved,
        "suspended": charter.inactive.suspended, "departed": charter.inactive.departed,
    });
    print(format, &members, &document)?;
    if format == Format::Table {
        print_line!("")?;
        print(format, &classes, &())?;
    }
    words::inactive(&charter).iter().for_each(|line| tell(line));
    for chain in view.unapproved {
        tell(&format!("warning: {}", words::unapproved(chain)));
    }
    Ok(())
}

pub async fn log(client: &Client, format: Format) -> Result<()> {
    let charter = client.admin().governance(client.genesis().hf_chain()).await?.value.charter;
    let acts = read_acts(client).await?;
    let rows = Rows::new(&["time", "chain", "signers", "effect", "proposal", "operation"]);
    let (mut rows, mut documents) =
        (rows.in_table(&["time", "chain", "signers", "effect"]), Vec::new());
    for (chain, Act { time, operation, resolution, action, signers }) in acts {
        let signers: Vec<_> = signers.iter().map(|it| words::name(*it, charter.as_ref())).collect();
        let effect = words::read_effects(client, std::slice::from_ref(&action), charter.as_ref());
        let (effect, proposal) = (effect.await?.concat(), Resolution::id_of(&resolution));
        documents.push(json!({
            "time": iso(time), "chain": chain, "signers": signers, "effect": effect,
            "proposal": proposal, "operation": operation, "action": action,
        }));
        let (signers, effect) = (words::list(signers), summary(&effect, format));
        rows.push(vec![
            iso(time),
            chain.to_string(),
            signers,
            effect,
            proposal,
            operation.to_string(),
        ]);
    }
    print(format, &rows, &documents)
}

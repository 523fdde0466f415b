//! What is wrong with clearing. A member learns of its own headroom; the agent and auditors of all.
//!
//! All findings are warnings, because the cluster itself works.

use futures_util::future::try_join_all;
use tributary_client::{AskError, Client, MemberHeadroom, Money, Scheme};

use super::findings::Finding;
use crate::InstitutionNames;

pub(super) async fn findings(client: &Client) -> Result<Vec<Finding>, AskError> {
    let schemes = client.clearing().schemes().await?;
    if schemes.is_empty() {
        return Ok(Vec::new());
    }
    let names = &InstitutionNames::read(client).await?;
    let read = schemes.into_iter().map(|scheme| async move {
        let members = client.clearing().headroom(scheme.asset.id, None).await?;
        of_scheme(client, &scheme, &members, names).await
    });
    Ok(try_join_all(read).await?.concat())
}

pub async fn of_scheme(
    client: &Client,
    scheme: &Scheme,
    members: &[MemberHeadroom],
    names: &InstitutionNames,
) -> Result<Vec<Finding>, AskError> {
    let (code, mut findings) = (scheme.asset.code, Vec::new());
    let Some(agent) = scheme.backing.agent().map(|it| names.name(it)) else { return Ok(findings) };
    let positions = format!("tributary clearing positions --currency {code}");
    if client.clearing().awaited_wires(scheme).await?.is_some() {
        let is_paused = client.clearing().is_paused(scheme).await?;
        let pause = if is_paused { " Until then, members cannot pay each other." } else { "" };
        let text = format!(
            "the cluster was restored, so no window of {code} closes and no cover leaves. The agent \
             {agent} must enter the wires since the backup again, and then run `tributary clearing resume \
             --since TIME --paid-in AMOUNT --paid-out AMOUNT --last-window N`.{pause}"
        );
        findings.push(Finding::warning(format!("wires {code}"), text));
    }
    if scheme.is_enforced && scheme.covered_since.is_none() {
        let text = format!(
            "{code} is enforced, but a debt may still exceed its cover. Every chain must report, and a \
             member with negative headroom must add cover."
        );
        findings.push(Finding::warning(format!("cover {code}"), text).with_command(&positions));
    }
    for low in members.iter().filter(|it| scheme.is_enforced && it.level.is_low()) {
        let [headroom, cover] =
            [low.level.headroom, low.level.cover].map(|it| Money::new(it, &scheme.asset));
        let text = format!(
            "the headroom of {} is down to {headroom}, with a cover of {cover}. Without any, its payments to \
             other institutions are refused. It should wire {agent} more cover, or settle a window.",
            names.name(low.member)
        );
        let subject = format!("headroom {code} {}", low.member);
        findings.push(Finding::warning(subject, text).with_command(&positions));
    }
    Ok(findings)
}

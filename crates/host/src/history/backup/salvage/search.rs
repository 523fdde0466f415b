//! Reads the survivors' blocks to find the cut, and copies those below it.
//!
//! A chain's *floor* is its tip in the backup, and its *top* is the highest certified block of a survivor. The floors
//! fit together, so no chain falls below its floor.

use std::collections::{BTreeMap, BTreeSet};

use tributary_chain::{Body, Certificate, CertificateError};
use tributary_ledger::BlockOutcomes;
use tributary_types::codec::{Reader, decode_exact};
use tributary_types::{BlockHeight, ChainId};
use tributary_wire::node::ArchivedBlock;

use super::cut::{Cut, Need, Needs, below};
use super::survivors::Survivors;
use crate::history::backup::replay::is_active;
use crate::history::backup::take::{Blocks as _, Run};
use crate::history::backup::{BackupError, Tip, all_chains, invalid};

/// What survives of one chain.
#[derive(Default)]
struct Remains {
    /// Certified blocks above the floor, each with its source. They ascend, so the last is the top.
    tips: Vec<(String, Tip)>,
    /// No later block can be copied.
    limit: BlockHeight,
    /// The block that a scan asks for next.
    unread: BlockHeight,
    /// Why the limit is below a survivor's height.
    gap: Option<String>,
}

struct Search<'s, 'a, 'b> {
    run: &'s mut Run<'a>,
    survivors: &'s mut Survivors<'b>,
    chains: BTreeMap<ChainId, Remains>,
    cut: Cut,
}

/// Writes the files. Returns what each active chain may lack.
pub(super) async fn copy(
    run: &mut Run<'_>,
    survivors: &mut Survivors<'_>,
) -> Result<Vec<String>, BackupError> {
    let chains: BTreeSet<_> =
        all_chains(&run.genesis).filter(|it| !run.gone.contains(it)).collect();
    let mut search = Search { run, survivors, chains: BTreeMap::new(), cut: Cut::default() };
    for &chain in &chains {
        let highest = search.survivors.of(chain).iter().map(|it| it.executed).max();
        search.find_top(chain, highest.unwrap_or_default(), None).await?;
    }
    search.find_cut(chains.clone()).await?;
    for &chain in &chains {
        search.set_goal(chain).await?;
    }
    tracing::info!("the blocks that fit together are copied");
    search.run.write_files(&mut *search.survivors).await?;
    let mut missing = Vec::new();
    for chain in chains {
        if is_active(&search.run.genesis.added, chain) {
            missing.push(search.describe(chain).await?);
        }
    }
    Ok(missing)
}

impl Search<'_, '_, '_> {
    async fn find_top(
        &mut self,
        chain: ChainId,
        limit: BlockHeight,
        gap: Option<String>,
    ) -> Result<(), BackupError> {
        let (floor, mut tips) = (self.run.height_of(chain), Vec::new());
        for survivor in self.survivors.of(chain) {
            if let Some(top) =
                survivor.top(&self.run.rules[&chain], &self.run.epochs, (floor, limit)).await?
            {
                tips.push((survivor.name.clone(), top));
            }
        }
        tips.sort_by_key(|it| it.1.header.height);
        self.cut.ceilings.insert(chain, tips.last().map_or(floor, |it| it.1.header.height));
        self.chains.insert(chain, Remains { tips, limit, unread: limit, gap });
        Ok(())
    }

    async fn find_cut(&mut self, mut pending: BTreeSet<ChainId>) -> Result<(), BackupError> {
        while let Some(chain) = pending.pop_first() {
            match self.scan(chain).await {
                // A survivor often has a block whose certificate only its receiver got.
                Ok(delivered) => {
                    for (peer, tip) in delivered {
                        self.cut.ceilings.insert(peer, tip.header.height);
                        self.chains
                            .entry(peer)
                            .or_default()
                            .tips
                            .push((format!("chain {chain}"), tip));
                        pending.insert(peer);
                    }
                }
                Err(BackupError::Unavailable { reason, .. }) => {
                    let limit = below(self.chains[&chain].unread);
                    self.find_top(chain, limit, Some(reason)).await?;
                    pending.insert(chain);
                }
                Err(error) => return Err(error),
            }
        }
        while let Some(chain) = self.cut.fit().pop_first() {
            self.scan(chain).await?;
        }
        Ok(())
    }

    /// Notes the chain's needs up to its ceiling. Returns delivered headers between their chains' ceilings and limits.
    async fn scan(&mut self, chain: ChainId) -> Result<BTreeMap<ChainId, Tip>, BackupError> {
        let (run, chains, ceilings) = (&*self.run, &self.chains, &self.cut.ceilings);
        tracing::info!("chain {chain} is read from block {} down", ceilings[&chain]);
        let weak: Vec<_> =
            chains.keys().copied().filter(|it| self.survivors.minority(*it).is_some()).collect();
        let (mut needs, mut delivered) = (Needs::default(), BTreeMap::<ChainId, Tip>::new());
        let (own, mut unread) = (&chains[&chain], ceilings[&chain]);
        let scanned = own
            .descend(run, self.survivors, |served| {
                let block = served.header.height;
                unread = below(block);
                let body = Body::decode_up_to_batches(&mut Reader::new(&served.body))
                    .map_err(invalid(chain))?;
                for delivery in body.deliveries.into_iter().filter(|_| block <= ceilings[&chain]) {
                    let (header, certificate) =
                        (delivery.header, Certificate::new(delivery.certificate.votes));
                    let (peer, needed) = (header.chain, header.height);
                    if !chains.contains_key(&peer) || run.epochs.check(&header).is_err() {
                        continue;
                    }
                    let known = delivered.get(&peer).map_or(ceilings[&peer], |it| it.header.height);
                    match run.rules[&peer].check_certificate(&header, &certificate) {
                        Ok(()) if needed > known && needed <= chains[&peer].limit => {
                            delivered.insert(peer, Tip { header, certificate });
                        }
                        Ok(()) => {}
                        // The lost blocks may have changed the validators.
                        Err(CertificateError::WrongSet { .. }) if weak.contains(&peer) => {}
                        // It is forged, so the chain has refused it too.
                        Err(_) => continue,
                    }
                    needs.note(Need { block, peer, needed });
                }
                Ok(true)
            })
            .await;
        self.chains.entry(chain).or_default().unread = unread;
        self.cut.needs.insert(chain, needs);
        scanned.map(|()| delivered)
    }

    /// The last certified block up to the ceiling. The copy may raise it to a delivered one, which fits too.
    async fn set_goal(&mut self, chain: ChainId) -> Result<(), BackupError> {
        let (own, ceiling, mut goal) = (&self.chains[&chain], self.cut.ceilings[&chain], None);
        own.descend(self.run, self.survivors, |ArchivedBlock { header, certificate, .. }| {
            let known =
                own.tips.iter().find(|it| it.1.header == header).map(|it| it.1.certificate.clone());
            goal =
                certificate.or(known).filter(|_| header.height <= ceiling).map(|it| (header, it));
            Ok(goal.is_none())
        })
        .await?;
        let Some((header, certificate)) = goal else { return Ok(()) };
        self.run.raise_goal(header, certificate).map_err(invalid(chain))
    }

    /// Call it after the copy.
    async fn describe(&mut self, chain: ChainId) -> Result<String, BackupError> {
        let (own, tip, mut dropped) = (&self.chains[&chain], self.run.height_of(chain), 0);
        own.descend(self.run, self.survivors, |block| {
            dropped += decode_exact::<BlockOutcomes>(&block.outcomes)
                .map_err(invalid(chain))?
                .receipts
                .len();
            Ok(true)
        })
        .await?;
        let mut parts = vec![match self.cut.causes.get(&chain) {
            Some(Need { block, peer, needed }) => format!(
                "chain {chain} is cut back to block {tip}, because block {block} needs block {needed} of \
                 chain {peer}. Requests that this drops: {dropped}"
            ),
            None => {
                format!("chain {chain} ends with block {tip}, and lacks what was paid after it")
            }
        }];
        parts.extend(own.gap.as_ref().map(|gap| format!("It has a gap: {gap}")));
        let top = own.tips.last().map_or(tip, |it| it.1.header.height);
        if own.limit > top {
            let count = own.limit.get() - top.get();
            parts.push(format!("Later blocks that no survivor gave with a certificate: {count}"));
        }
        if let Some((found, all)) = self.survivors.minority(chain) {
            parts.push(format!(
                "{found} of {all} replicas had data, so later payments may be missing"
            ));
        }
        for number in self.survivors.unasked(chain) {
            parts.push(format!("Validator {number} was not asked, because its machine is unknown"));
        }
        Ok(parts.join(". "))
    }
}

impl Remains {
    /// Visits the blocks that the run lacks, from the top down, while `visit` returns true.
    async fn descend(
        &self,
        run: &Run<'_>,
        survivors: &mut Survivors<'_>,
        mut visit: impl FnMut(ArchivedBlock) -> Result<bool, BackupError>,
    ) -> Result<(), BackupError> {
        let Some((source, Tip { header: top, .. })) = self.tips.last() else { return Ok(()) };
        let (chain, rules, lowest) =
            (top.chain, &run.rules[&top.chain], run.height_of(top.chain).next());
        let mut next = (top.height, rules.hash(top));
        while next.0 >= lowest {
            for block in survivors.blocks(rules, next, lowest).await? {
                let height = block.header.height;
                let fork = self
                    .tips
                    .iter()
                    .find(|it| it.1.header.height == height && it.1.header != block.header);
                if let Some((other, _)) = fork {
                    let fork =
                        format!("{source} and {other} differ in block {height} of chain {chain}");
                    return Err(BackupError::Disagreement(fork));
                }
                next = (below(height), block.header.parent);
                if !visit(block)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

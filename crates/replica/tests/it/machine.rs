//! Runs a cluster: handles events in order of time, and carries out effects.

use tributary_chain::{Certificate, Header};
use tributary_ledger::sealed::SealedInfo;
use tributary_replica::{Effect, Now, PeerError, PeerMessage, Replica, RequestId, SealedJob};
use tributary_types::TimeMs;
use tributary_types::codec::{Encode, decode_exact};

use crate::cluster::{Cluster, Event, Node};
use crate::fixture::validator_key;

const TICK_MS: u64 = 10;
const SYNC_MS_MAX: u64 = 8;
const CHECKPOINT_MS: u64 = 15;
const SEALED_MS: u64 = 3;
const SNAPSHOT_MS: u64 = 20;

impl Cluster {
    pub fn node(&mut self, validator: u16) -> &mut Node {
        &mut self.nodes[usize::from(validator)]
    }

    pub fn request(
        &mut self,
        validator: u16,
        action: impl FnOnce(&mut Replica, RequestId),
    ) -> RequestId {
        self.next_request += 1;
        let request = RequestId(self.next_request);
        self.act(validator, |replica| action(replica, request));
        request
    }

    pub fn after(&mut self, delay_ms: u64, validator: u16, event: Event) {
        self.sequence += 1;
        let life = self.node(validator).life;
        let at = (self.now_ms + delay_ms, self.sequence);
        self.events.insert(at, (validator, life, event));
    }

    pub fn handle_event(&mut self, validator: u16, event: Event) {
        self.note(u64::from(validator));
        self.note(self.now_ms);
        match event {
            Event::Tick => {
                let skew_ms = self.node(validator).wall_skew_ms;
                let wall = TimeMs::new(self.wall().get().saturating_add_signed(skew_ms));
                let now = Now { wall, monotonic_ms: self.now_ms };
                let is_usable = self.node(validator).is_key_usable;
                self.act_alone(validator, |replica| replica.handle_key_state(is_usable));
                let placed = self.topology.clone().unwrap_or_else(|| self.validators().collect());
                let uses_bft = self.uses_bft;
                self.act_alone(validator, |replica| replica.handle_topology(placed, uses_bft));
                self.act(validator, |replica| replica.handle_tick(now));
                self.after(TICK_MS, validator, Event::Tick);
            }
            Event::Arrive { from, bytes } => {
                let message: PeerMessage = decode_exact(&bytes).unwrap();
                let lies = self.liars.contains(&from);
                self.act(validator, |replica| match replica.handle_peer(from, message) {
                    Err(PeerError::UnprovedSnapshot(_)) => {}
                    Err(_) if lies => {}
                    result => result.unwrap(),
                });
            }
            Event::Synced { number } => {
                self.node(validator).disk.sync(number);
                self.act(validator, |replica| replica.handle_persisted(number));
            }
            Event::Signed(message) => {
                let key = self.node(validator).is_key_usable.then(|| validator_key(validator));
                let signature = key.map(|key| key.sign(&message));
                self.act(validator, |replica| replica.handle_signed(message, signature));
            }
            Event::Sealed(job) => self.do_sealed(validator, job),
            Event::Saved { mut checkpoint, complete } => {
                if self.node(validator).config.keeps_sealed_on_disk {
                    self.disk(validator).sealed.take_from(&mut checkpoint.pages);
                }
                let index = checkpoint.index;
                self.node(validator).disk.save(*checkpoint, complete);
                if self.node(validator).to_keep.take_if(|wanted| *wanted == index).is_some() {
                    let pages = self.disk(validator).restored().checkpoint.unwrap().pages;
                    self.kept.insert((validator, index), pages);
                }
                self.act(validator, |replica| replica.handle_checkpointed(index));
            }
            Event::Fetched(task) => {
                let fetched = match self.kept.get(&(task.from, task.index)) {
                    Some(pages) => task.verify(pages.clone()),
                    None => task.fail("it is not kept".to_owned()),
                };
                let mut result = Ok(());
                self.act(validator, |replica| result = replica.handle_snapshot_fetched(fetched));
                self.refused_fetches += u32::from(result.is_err());
            }
            Event::SnapshotLeft { to, arrived } => self.act(validator, |replica| {
                if arrived {
                    replica.handle_snapshot_sent(to);
                } else {
                    replica.handle_snapshot_failed(to);
                }
            }),
        }
    }

    pub fn carry_out(&mut self, validator: u16) {
        while let Some(effect) =
            self.node(validator).replica.as_mut().and_then(Replica::poll_effect)
        {
            match effect {
                Effect::Persist(number, write) => {
                    self.log_writes += 1;
                    self.node(validator).disk.write(number, write);
                    let delay_ms = 1 + self.draw(SYNC_MS_MAX);
                    self.after(delay_ms, validator, Event::Synced { number });
                }
                Effect::Send { to, message } => self.send(validator, to, &message),
                Effect::SendSnapshot { to, message } => {
                    let arrived = !self.cut.contains(&(validator, to));
                    self.snapshots.insert(to, message.to_bytes());
                    self.send(validator, to, &message);
                    self.after(SNAPSHOT_MS, validator, Event::SnapshotLeft { to, arrived });
                }
                Effect::KeepCheckpoint { index } => self.node(validator).to_keep = Some(index),
                Effect::FetchSnapshot(task) => {
                    self.fetches += 1;
                    self.after(self.fetch_ms, validator, Event::Fetched(task));
                }
                Effect::Reply { request, reply } => {
                    self.note(request.0);
                    let earlier = self.replies.insert(request, reply);
                    assert_eq!(earlier, None, "two replies to {request:?}");
                }
                Effect::Executed(block) => self.agree(validator, &block.header),
                Effect::Certified { header, certificate } => {
                    let set = self.genesis.validator_set(header.chain).unwrap();
                    let successions =
                        self.replica(validator).ledger().validators().successions.clone();
                    let proved = Certificate { successions, ..certificate.clone() };
                    proved.verify(&self.genesis.hash(), &header, &set).unwrap();
                    let hash = header.hash(&self.genesis.hash());
                    let node = self.node(validator);
                    node.certified.insert(header.height, hash);
                    let highest = node.disk.certified.as_ref().map(|(header, _)| header.height);
                    if highest < Some(header.height) {
                        node.disk.certified = Some((header, certificate));
                    }
                }
                Effect::SaveCheckpoint { checkpoint, complete } => {
                    let checkpoint = Box::new(checkpoint);
                    self.after(CHECKPOINT_MS, validator, Event::Saved { checkpoint, complete });
                }
                Effect::Sealed(job) => self.after(SEALED_MS, validator, Event::Sealed(job)),
                Effect::Sign(message) => {
                    let delay_ms = self.node(validator).sign_ms + self.draw(5);
                    self.after(delay_ms, validator, Event::Signed(message));
                }
                Effect::LeaderChanged { term, .. } => self.note(term),
                Effect::DiskRecovered => self.disk(validator).recovering_lost_disk = false,
                Effect::Evidence(evidence) => self.node(validator).evidence.push(*evidence),
                Effect::Fatal(fatality) => self.node(validator).fatality = Some(fatality),
            }
        }
    }

    /// Does a job, or tries again later.
    fn do_sealed(&mut self, validator: u16, job: SealedJob) {
        if !self.disk(validator).is_sealed_slow {
            let Err(lacking) = self.try_sealed(validator, &job) else { return };
            let of_peer = |node: u16| self.nodes[usize::from(node)].disk.sealed.page(&lacking).ok();
            if let Some(page) = self.live().into_iter().find_map(of_peer).cloned() {
                self.disk(validator).sealed.put(page);
            } else {
                self.act(validator, Replica::handle_sealed_unavailable);
            }
        }
        self.after(SEALED_MS, validator, Event::Sealed(job));
    }

    /// Fails with a page that the disk lacks.
    fn try_sealed(&mut self, validator: u16, job: &SealedJob) -> Result<(), SealedInfo> {
        let store = &mut self.disk(validator).sealed;
        match job {
            SealedJob::Read { number, reads } => {
                let found = reads.iter().map(|it| store.read(it)).collect::<Result<_, _>>()?;
                self.act(validator, |replica| replica.handle_sealed_read(*number, found));
            }
            SealedJob::Load { number, pages } => {
                let loaded = pages.iter().filter_map(|it| store.load(it).transpose());
                let loaded = loaded.collect::<Result<Vec<_>, _>>()?;
                self.act(validator, |replica| replica.handle_sealed_loaded(*number, &loaded));
            }
            SealedJob::Check { number, pages } => {
                pages.iter().try_for_each(|it| store.page(it).map(drop))?;
                self.act(validator, |replica| replica.handle_sealed_loaded(*number, &[]));
            }
            SealedJob::Prune(retained) => {
                retained
                    .iter()
                    .for_each(|it| store.prune(it.log, it.first_page, it.expired_through));
            }
        }
        Ok(())
    }

    fn send(&mut self, from: u16, to: u16, message: &PeerMessage) {
        let bytes = match &mut self.filter {
            Some(filter) => filter(from, to, message.clone()).map(|it| it.to_bytes()),
            None => Some(message.to_bytes()),
        };
        let Some(bytes) = bytes else { return };
        if let Some(tap) = &mut self.tap {
            tap.push((from, to, bytes.clone()));
        }
        let lost = self.draw(1_000) < self.network.loss_permille;
        if lost || usize::from(to) >= self.nodes.len() || self.cut.contains(&(from, to)) {
            return;
        }
        let least = self.network.delay_ms_min;
        let delay_ms = least + self.draw(self.network.delay_ms_max - least + 1);
        self.after(delay_ms, to, Event::Arrive { from, bytes });
    }

    /// Checks that all replicas with the cluster's genesis execute the same headers.
    fn agree(&mut self, validator: u16, header: &Header) {
        if self.nodes[usize::from(validator)].genesis != self.genesis {
            return;
        }
        let hash = header.hash(&self.genesis.hash());
        let agreed = *self.agreed.entry(header.height).or_insert(hash);
        assert_eq!(agreed, hash, "validator {validator} at height {}", header.height);
    }

    fn note(&mut self, what: u64) {
        self.trace = (self.trace ^ what).wrapping_mul(0x0100_0000_01b3).rotate_left(5);
    }
}

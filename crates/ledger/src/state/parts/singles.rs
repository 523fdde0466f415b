//! The parts of the state that have a single page, with the number 0.

use tributary_chain::set_rules::SETTABLE_VERSIONS;
use tributary_types::codec::{Decode, Encode};

use super::{InvalidPage, Pages, Part};
use crate::collections::hashed::Hashed;
use crate::state::Core;
use crate::state::registry::Registry;
use crate::state::restore::decode_single;
use crate::state::roots::Root;
use crate::state::rules::{Rules, RulesState};

/// The registry, and the progress of settlement as this kind of chain keeps it.
pub(super) struct Small<'a, T> {
    pub(super) registry: &'a mut Hashed<Registry>,
    pub(super) settlement: &'a mut Hashed<T>,
}

impl<T: Encode + Decode> Part for Small<'_, T> {
    fn commit(&mut self, root: &mut Root) {
        root.parts.registry = self.registry.commit();
        root.parts.settlement = self.settlement.commit();
    }

    fn pages(&self) -> Vec<u32> {
        page_if(true)
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        page_if(self.registry.take_dirty() | self.settlement.take_dirty())
    }

    fn encode_page(&self, _number: u32, out: &mut Vec<u8>) {
        self.registry.get().encode(out);
        self.settlement.get().encode(out);
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        let (registry, settlement) = decode_single(&pages)?;
        (*self.registry, *self.settlement) = (Hashed::new(registry), Hashed::new(settlement));
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.registry.is_consistent() && self.settlement.is_consistent()
    }
}

/// A small value whose hash is the next in [`Root::terms`].
pub(super) struct Single<'a, T>(pub(super) &'a mut Hashed<T>);

impl<T: Encode + Decode> Part for Single<'_, T> {
    fn commit(&mut self, root: &mut Root) {
        self.0.commit().encode(&mut root.terms);
    }

    fn pages(&self) -> Vec<u32> {
        page_if(true)
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        page_if(self.0.take_dirty())
    }

    fn encode_page(&self, _number: u32, out: &mut Vec<u8>) {
        self.0.get().encode(out);
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        *self.0 = Hashed::new(decode_single(&pages)?);
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.0.is_consistent()
    }
}

/// Before version 6 the rules follow from the genesis and have no page.
pub(super) struct RulesPart<'a>(pub(super) &'a mut Rules);

impl Part for RulesPart<'_> {
    fn commit(&mut self, root: &mut Root) {
        root.parts.routes = self.0.routes_hash;
        if self.0.version.has_terms {
            self.0.state.commit().encode(&mut root.terms);
        }
    }

    fn pages(&self) -> Vec<u32> {
        page_if(self.0.version.has_terms)
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        page_if(self.0.version.has_terms && self.0.state.take_dirty())
    }

    fn encode_page(&self, _number: u32, out: &mut Vec<u8>) {
        self.0.state.get().encode(out);
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        if pages.is_empty() && !self.0.version.has_terms {
            return Ok(());
        }
        let state: RulesState = decode_single(&pages)?;
        if !SETTABLE_VERSIONS.contains(&state.version) {
            return Err((0, format!("this program does not know rules version {}", state.version)));
        }
        self.0.set_state(state);
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.0.state.is_consistent()
    }
}

/// The shape, with the route table. Its restore also opens the channels to added chains.
pub(super) struct ShapePart<'a>(pub(super) &'a mut Core);

impl Part for ShapePart<'_> {
    fn commit(&mut self, root: &mut Root) {
        root.shape = Some(self.0.shape.commit());
    }

    fn pages(&self) -> Vec<u32> {
        page_if(true)
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        page_if(self.0.shape.take_dirty())
    }

    fn encode_page(&self, _number: u32, out: &mut Vec<u8>) {
        self.0.shape_page().encode(out);
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        self.0.restore_shape(decode_single(&pages)?).map_err(|reason| (0, reason))
    }

    fn is_consistent(&self) -> bool {
        self.0.shape.is_consistent()
    }
}

/// A small value that has neither hash nor page while it is absent.
pub(crate) trait Optional: Encode + Decode {
    fn is_absent(&self) -> bool;
}

impl<T: Optional> Part for Hashed<T> {
    fn commit(&mut self, root: &mut Root) {
        if !self.get().is_absent() {
            Hashed::commit(self).encode(&mut root.terms);
        }
    }

    fn pages(&self) -> Vec<u32> {
        page_if(!self.get().is_absent())
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        // A value that a change has emptied may have a stored page, which must go.
        page_if(self.take_dirty() && (self.has_changed() || !self.get().is_absent()))
    }

    fn encode_page(&self, _number: u32, out: &mut Vec<u8>) {
        if !self.get().is_absent() {
            self.get().encode(out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        if !pages.is_empty() {
            *self = Self::new(decode_single(&pages)?);
            if self.get().is_absent() {
                return Err((0, "a value that was never used has no page".to_owned()));
            }
        }
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        Hashed::is_consistent(self)
    }
}

fn page_if(condition: bool) -> Vec<u32> {
    if condition { vec![0] } else { Vec::new() }
}

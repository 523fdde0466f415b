//! The operator adds and ends placement rules. Front-ends open the same few names under them, at
//! once and with different purposes. The usual ids are in the slots of other users, so they move.

use tributary_chain::Action;
use tributary_chain::operation::OpenAccount;
use tributary_chain::placement::{PlaceAccount, Placement, ReserveName};
use tributary_chain::shape::ShapeChange;
use tributary_types::{AccountClass, AccountId, AccountName};

use super::terms::has_version_9;
use super::{Workload, asset_of};
use crate::cluster::BANK;
use crate::context::Context;
use crate::orders::Order;

/// Names for each user of the directory.
const NAMES: u64 = 2;
const RULE_MS_MAX: u64 = 10_000;

impl Workload {
    /// An order that concerns placement. `None` until all chains have the newest rules.
    pub(super) fn placement_order(&mut self, context: &mut Context) -> Option<Order> {
        context.archive.upgraded_at_us(&context.cluster.chains)?;
        let change = match self.prng.below(10) {
            0 | 1 => ShapeChange::AddPlacement(Box::new(self.some_rule(context)?)),
            2 => ShapeChange::EndPlacement(self.prng.between(1, 4)),
            _ => return self.place_account(context),
        };
        Some(self.operation(context, context.cluster.hf, BANK, Action::ChangeShape(change)))
    }

    /// Reserves a name in the slot of another customer, unless the second step of an opening is due.
    pub(super) fn open_beside(&mut self, context: &mut Context) -> Option<Order> {
        if !context.growth.reserved.is_empty() {
            return self.place_account(context);
        }
        let (account, beside) = (self.some_usual_id()?, self.some_usual_id()?);
        (has_version_9(account, context) && has_version_9(beside, context)).then_some(())?;
        let open = OpenAccount { account, asset: asset_of(account), owner: None };
        let action = Action::ReserveName(ReserveName { open, slot: beside.slot()? });
        let chain = tributary_routing::route_account(account, &context.cluster.genesis.routes);
        Some(self.operation(context, chain, account.institution(), action))
    }

    /// The second step of an opening if one is due, otherwise a first one.
    fn place_account(&mut self, context: &mut Context) -> Option<Order> {
        let (account, is_reserved) = match context.growth.reserved.pop() {
            Some(account) => (account, true),
            None => (self.some_usual_id()?, false),
        };
        let open = OpenAccount { account, asset: asset_of(account), owner: None };
        let place = PlaceAccount { open, purpose: self.some_purpose(), is_reserved };
        let chain = tributary_routing::route_account(account, &context.cluster.genesis.routes);
        Some(self.operation(context, chain, account.institution(), Action::PlaceAccount(place)))
    }

    /// It names a purpose or a user, so that other openings stay as they are.
    fn some_rule(&mut self, context: &Context) -> Option<Placement> {
        let (purpose, slot) = (self.some_purpose(), self.some_usual_id()?.slot()?);
        let user = if purpose.is_none() { Some(self.some_usual_id()?) } else { None };
        let until = context.true_time().plus_ms(self.prng.below(RULE_MS_MAX));
        let until = (self.prng.below(2) == 0).then_some(until);
        Some(Placement { user, purpose, until, slots: vec![(slot, slot)], ..Placement::default() })
    }

    fn some_purpose(&mut self) -> Option<AccountName> {
        self.prng.pick(&["payroll", "payroll", "savings", ""])?.parse().ok()
    }

    fn some_usual_id(&mut self) -> Option<AccountId> {
        let (chain, number) = (self.directory.some_chain(&mut self.prng)?, self.prng.below(4));
        let neighbour = self.directory.user(chain, number)?;
        let name = format!("n{chain}-{number}-{}", self.prng.below(NAMES)).parse().ok()?;
        Some(AccountId::named(
            AccountClass::User,
            neighbour.institution(),
            &name,
            neighbour.slot()?,
        ))
    }
}

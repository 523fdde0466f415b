//! What routes and pages get from the methods of [`Caller`](crate::Caller) that move money.

mod splits;
mod withdrawals;

pub use self::splits::{LegRefund, LegStatus, SplitRefund, SplitRefundStatus};
pub use crate::payments::payment::{Payment, Status};
pub use tributary_reports::withdrawals::{
    Withdrawal, WithdrawalFilter, WithdrawalId, WithdrawalPage, WithdrawalState,
};

use tributary_database::texts::{Description, Metadata};

use crate::payments::submit::Submission;
use crate::problem::Problem;
use crate::problem::catalogue::Code;
use crate::server::input::Text;

/// The texts for a payment whose accounts and amount follow from an earlier one.
#[derive(Default, serde::Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Annotation {
    #[schema(value_type = Option<String>, min_length = 1, max_length = 1000)]
    description: Option<Description>,
    #[schema(value_type = Option<std::collections::BTreeMap<String, String>>)]
    metadata: Option<Metadata>,
}

impl Annotation {
    fn add_to(&self, submission: Submission) -> Submission {
        submission.with_texts(None, self.description.as_ref(), self.metadata.as_ref())
    }
}

/// A key or reference from a page's form.
pub(crate) fn checked_text(text: &str, field: &str) -> Result<Text, Problem> {
    Text::try_from(text.to_owned()).map_err(|rule| Code::InvalidRequest.because(rule).at(field))
}

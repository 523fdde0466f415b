//! Decides whether a delivery has arrived, from the replies of validators that may lie.

/// The replies about one watched delivery. Each validator gives at most one.
#[derive(Debug)]
pub struct DeliveryReplies {
    last_sequence: u64,
    validators: usize,
    witnesses: usize,
    received: Vec<u64>,
    errors: Vec<String>,
}

impl DeliveryReplies {
    /// `witnesses` of the `validators` must have the messages up to `last_sequence`.
    #[must_use]
    pub const fn new(last_sequence: u64, validators: usize, witnesses: usize) -> Self {
        Self { last_sequence, validators, witnesses, received: Vec::new(), errors: Vec::new() }
    }

    pub fn handle_reply(&mut self, reply: Result<u64, String>) {
        match reply {
            Ok(received) if received >= self.last_sequence => self.received.push(received),
            Ok(received) => self.errors.push(format!("only {received} messages have arrived")),
            Err(error) => self.errors.push(error),
        }
    }

    /// A number of messages that the chain certainly has, or else the most frequent error. `None`
    /// while further replies can change that.
    #[must_use]
    pub fn result(&self) -> Option<Result<u64, String>> {
        if self.received.len() >= self.witnesses {
            return self.received.iter().min().copied().map(Ok);
        }
        let count = |error: &&String| self.errors.iter().filter(|it| it == error).count();
        let has_failed = self.errors.len() + self.witnesses > self.validators;
        self.errors.iter().max_by_key(count).filter(|_| has_failed).cloned().map(Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_validator_of_four_changes_no_result() {
        for lie in [Ok(0), Ok(7), Ok(u64::MAX), Err("invented".to_owned())] {
            for truth in [Ok(7), Err("a gap".to_owned())] {
                let mut replies = DeliveryReplies::new(7, 4, 2);
                let first = [&lie, &truth, &truth, &truth].into_iter().find_map(|reply| {
                    replies.handle_reply(reply.clone());
                    replies.result()
                });
                assert_eq!(first, Some(truth), "after {lie:?}");
            }
        }
    }
}

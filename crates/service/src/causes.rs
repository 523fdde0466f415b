//! An error with its causes, as one line for people.

use std::error::Error;

/// Many errors already end with their cause. It is not repeated.
#[must_use]
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let mut line = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| (*cause).source()) {
        let cause = cause.to_string();
        if !line.ends_with(&cause) {
            line = format!("{line}: {cause}");
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_dir::DataDirError;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot drain")]
    struct Outer(#[source] DataDirError);

    #[test]
    fn each_cause_is_told_once() {
        let source = std::io::Error::other("no space left");
        let error = Outer(DataDirError::Io { path: "data".to_owned(), source });
        assert_eq!(with_causes(&error), "cannot drain: data: no space left");
    }
}

//! The bytes of a page, encoded at once or when they are read.

use std::borrow::Cow;

use bytes::Bytes;
use tributary_types::codec::{encode_count, encode_list};

use crate::state::id_window::IdPage;

/// Canonical bytes of one page. A full page of the id window shares its memory with the ledger and
/// is encoded at each read.
#[derive(Debug, Clone)]
pub struct PageBytes(Form);

#[derive(Debug, Clone)]
enum Form {
    Encoded(Bytes),
    Ids(IdPage),
}

impl PageBytes {
    pub(crate) const fn of_ids(page: IdPage) -> Self {
        Self(Form::Ids(page))
    }

    #[must_use]
    pub const fn len(&self) -> usize {
        match &self.0 {
            Form::Encoded(bytes) => bytes.len(),
            Form::Ids(_) => IdPage::BYTES,
        }
    }

    /// Whether the slice is deleted.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bytes. They are encoded into `buffer` if necessary. Callers can reuse `buffer` for the
    /// next page.
    #[must_use]
    pub fn read<'a>(&'a self, buffer: &'a mut Vec<u8>) -> &'a [u8] {
        match &self.0 {
            Form::Encoded(bytes) => bytes,
            Form::Ids(page) => {
                buffer.clear();
                page.encode(buffer);
                buffer
            }
        }
    }

    /// The bytes, in a new allocation if they must be encoded.
    #[must_use]
    pub fn to_bytes(&self) -> Cow<'_, [u8]> {
        match &self.0 {
            Form::Encoded(bytes) => Cow::Borrowed(bytes),
            Form::Ids(page) => {
                let mut bytes = Vec::new();
                page.encode(&mut bytes);
                Cow::Owned(bytes)
            }
        }
    }

    /// The bytes. They are not copied.
    pub(crate) fn to_shared(&self) -> Bytes {
        match &self.0 {
            Form::Encoded(bytes) => bytes.clone(),
            Form::Ids(_) => self.to_bytes().into_owned().into(),
        }
    }

    /// Appends the bytes as an encoded list.
    pub(crate) fn encode_list(&self, out: &mut Vec<u8>) {
        match &self.0 {
            Form::Encoded(bytes) => encode_list(bytes, out),
            Form::Ids(page) => {
                encode_count(IdPage::BYTES, out);
                page.encode(out);
            }
        }
    }
}

impl From<Bytes> for PageBytes {
    fn from(bytes: Bytes) -> Self {
        Self(Form::Encoded(bytes))
    }
}

impl From<Vec<u8>> for PageBytes {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl PartialEq for PageBytes {
    fn eq(&self, other: &Self) -> bool {
        self.to_bytes() == other.to_bytes()
    }
}

impl Eq for PageBytes {}

//! Writes a document of ISO 20022.

use std::io::{self, Write};

use quick_xml::events::{BytesDecl, BytesEnd, BytesStart, BytesText, Event};
use tributary_client::{AssetEntry, Balance, Money};

use crate::show::statement::WriteError;

/// The schemas' limits for an amount.
const DECIMALS_MAX: u8 = 5;
pub const DIGITS_MAX: usize = 18;

pub struct Xml<W: Write>(quick_xml::Writer<W>);

pub fn check_currency(format: &str, asset: &AssetEntry) -> Result<(), WriteError> {
    let code = asset.code;
    let is_currency = code.as_str().len() == 3
        && code.as_str().bytes().all(|byte| byte.is_ascii_uppercase())
        && asset.scale <= DECIMALS_MAX;
    if !is_currency {
        return Err(WriteError::Unfit(format!(
            "{format} needs a currency of three letters with at most {DECIMALS_MAX} decimals, \
                 which {code} is not"
        )));
    }
    Ok(())
}

impl<W: Write> Xml<W> {
    pub fn new(out: W) -> Self {
        Self(quick_xml::Writer::new_with_indent(out, ' ', 1))
    }

    pub fn begin(&mut self, namespace: &str) -> io::Result<()> {
        self.0.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
        let document = BytesStart::new("Document").with_attributes([("xmlns", namespace)]);
        self.0.write_event(Event::Start(document))
    }

    /// Opens the nested elements of a path such as `Acct/Id`.
    pub fn open(&mut self, path: &str) -> io::Result<()> {
        path.split('/').try_for_each(|name| self.0.write_event(Event::Start(BytesStart::new(name))))
    }

    pub fn close(&mut self, path: &str) -> io::Result<()> {
        path.rsplit('/').try_for_each(|name| self.0.write_event(Event::End(BytesEnd::new(name))))
    }

    pub fn open_with<'a>(
        &mut self,
        name: &str,
        attributes: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> io::Result<()> {
        self.0.write_event(Event::Start(BytesStart::new(name).with_attributes(attributes)))
    }

    /// The text of the open element.
    pub fn content(&mut self, text: &str) -> io::Result<()> {
        self.0.write_event(Event::Text(BytesText::new(text)))
    }

    pub fn text(&mut self, path: &str, text: &str) -> io::Result<()> {
        self.open(path)?;
        self.content(text)?;
        self.close(path)
    }

    /// Without its sign.
    pub fn amount(&mut self, name: &str, minor: Balance, asset: &AssetEntry) -> io::Result<()> {
        let number = Money::new(minor, asset).decimal();
        let element = self.0.create_element(name).with_attribute(("Ccy", asset.code.as_str()));
        element.write_text_content(BytesText::new(number.trim_start_matches('-'))).map(drop)
    }

    pub fn end(&mut self) -> io::Result<()> {
        self.close("Document")?;
        writeln!(self.0.get_mut())?;
        self.0.get_mut().flush()
    }
}

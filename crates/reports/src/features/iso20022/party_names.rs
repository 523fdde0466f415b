//! The names in a message that sanctions screening looks at.

use std::collections::BTreeSet;

use super::document::Document;

const PARTIES: [&str; 5] = ["Dbtr", "Cdtr", "UltmtDbtr", "UltmtCdtr", "InitgPty"];
/// `Agt/FinInstnId/Nm` needs no path, because `Agt` is an agent itself.
const PATHS: [&str; 3] = ["Nm", "Pty/Nm", "FinInstnId/Nm"];

impl Document {
    /// The names of all parties and agents, at any depth. They are sorted and distinct.
    pub fn party_names(&self) -> Vec<String> {
        let (mut names, mut open) = (BTreeSet::new(), vec![&self.message]);
        while let Some(element) = open.pop() {
            if PARTIES.contains(&element.name.as_str()) || element.name.contains("Agt") {
                let found = PATHS.into_iter().flat_map(|path| element.each(path));
                names.extend(found.map(|it| it.text.trim()).filter(|it| !it.is_empty()));
            }
            open.extend(&element.children);
        }
        names.into_iter().map(str::to_owned).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_party_and_agent_is_named_once() {
        let xml = "<PmtRtr xmlns='urn:iso:std:iso:20022:tech:xsd:pacs.004.001.15'><GrpHdr/><TxInf><RtrChain>
            <Dbtr><Pty><Nm>B</Nm><CtctDtls><Nm>contact</Nm></CtctDtls></Pty></Dbtr>
            <IntrmyAgt1><FinInstnId><Nm>C</Nm></FinInstnId></IntrmyAgt1>
            <Cdtr><Agt><FinInstnId><Nm>D</Nm></FinInstnId></Agt></Cdtr></RtrChain>
            <OrgnlTxRef><UndrlygCstmrCdtTrf><InitgPty><Nm> B </Nm><Nm>A</Nm><Nm/></InitgPty>
            <Tax><UltmtDbtr><Nm>moved</Nm></UltmtDbtr></Tax></UndrlygCstmrCdtTrf></OrgnlTxRef></TxInf></PmtRtr>";
        let forwarded = Document::read(xml.as_bytes()).unwrap().to_forwarded().unwrap();
        let names = Document::read_forwarded(&forwarded).unwrap().party_names();
        assert_eq!(names, ["A", "B", "C", "D", "moved"]);
    }
}

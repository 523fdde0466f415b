//! Converts older and newer messages to the versions that are forwarded. The rules are the schemas' differences.

use std::mem::take;

use super::element::Element;

/// How many fields of one forwarded message can move to supplementary data.
pub(super) const MOVED_MAX: usize = 256;
const PLACE_MAX: usize = 350;
const NEW: &str = "AddtlDtTm AgrdRate AgtAcct CareOf CdtSttlmKey MndtRltdInf OrgnlBizQry PmtSgntr \
    PrcgDt RmtAmtAndTp RptgCd SctiesData URLAdr UndrlygFICdtTrf UnitNb XpryDtTm Yr";
const DOCUMENT_CODES: &str =
    "MSIN CNFA DNFA CINV CREN DEBN HIRI SBIN CMCN SOAC DISP BOLD VCHR AROI TSUT PUOR";

/// Gets the name of a field's parent, adapts the field, and returns whether it can stay.
pub(super) type Rule = fn(&str, &mut Element) -> bool;

/// Applies `rule` to all below `parent`, from the top. `removed` gets each field that cannot stay, with its path.
pub(super) fn convert(parent: &mut Element, rule: Rule, removed: &mut dyn FnMut(&str, Element)) {
    fn walk(parent: &mut Element, path: &str, rule: Rule, removed: &mut dyn FnMut(&str, Element)) {
        for mut field in take(&mut parent.children) {
            if field.name != "SplmtryData" {
                let stays = rule(&parent.name, &mut field);
                let mut path = format!("{path}/{}", field.name);
                // Names are ASCII.
                path.truncate(PLACE_MAX);
                if !stays {
                    removed(&path, field);
                    continue;
                }
                walk(&mut field, &path, rule, removed);
            }
            parent.children.push(field);
        }
    }
    let path = parent.name.clone();
    walk(parent, &path, rule, removed);
}

pub(super) fn supplement(path: &str, field: Element) -> Element {
    let parts = vec![Element::leaf("PlcAndNm", path), Element::parent("Envlp", vec![field])];
    Element::parent("SplmtryData", parts)
}

/// Gives the fields of an older version their present names. It runs before anything is read.
pub(super) fn renamed(parent: &str, field: &mut Element) -> bool {
    let name = match (parent, field.name.as_str()) {
        (_, "BIC") => "BICFI",
        (_, "BICOrBEI") => "AnyBIC",
        (_, "PrvsInstgAgt") => "PrvsInstgAgt1",
        (_, "PrvsInstgAgtAcct") => "PrvsInstgAgt1Acct",
        (_, "AdmstnZn") => "AdmstnZone",
        ("ChrgsInf", "Pty") => "Agt",
        _ => return true,
    };
    name.clone_into(&mut field.name);
    true
}

pub(super) fn older(parent: &str, field: &mut Element) -> bool {
    let is_leaf = field.children.is_empty();
    let is_choice = field.children.iter().any(|it| is_among(&it.name, "Pty Agt"));
    let inner = match (parent, field.name.as_str()) {
        ("OrgnlTxRef", "Dbtr" | "Cdtr" | "UltmtDbtr" | "UltmtCdtr") if !is_choice => "Pty",
        (_, "AdrTp" | "RjctdMod") if is_leaf => "Cd",
        ("RfrdDocAmt", "DscntApldAmt" | "TaxAmt") if is_leaf => "Amt",
        (_, "ReqdExctnDt" | "OrgnlReqdExctnDt") if is_leaf => "Dt",
        (_, "MndtRltdInf" | "Chrgs" | "RmtLctnMtd" | "RmtLctnElctrncAdr" | "RmtLctnPstlAdr") => {
            return false;
        }
        ("CtctDtls", "Othr") => return !is_leaf,
        _ => return true,
    };
    let outer = std::mem::replace(&mut field.name, inner.to_owned());
    *field = Element::parent(&outer, vec![take(field)]);
    true
}

pub(super) fn newer(parent: &str, field: &mut Element) -> bool {
    let field = &*field;
    let has_code = |path, codes| field.each(path).iter().all(|it| is_among(&it.text, codes));
    let fits = |it: &Element, characters: usize| it.text.chars().count() <= characters;
    match (parent, field.name.as_str()) {
        (_, name) if is_among(name, NEW) => false,
        ("Compstn", "CdtrAgtAcct" | "DbtrAgtAcct")
        | ("RsltnRltdInf", "ChrgsInf")
        | ("ChrgsInf", "Tp")
        | ("Tax", "UltmtDbtr")
        | ("UndrlygCstmrCdtTrf", "PmtId" | "PmtTpInf" | "Purp") => false,
        (_, "StrtNm") => fits(field, 70),
        (_, "BldgNm" | "TwnNm" | "TwnLctnNm" | "DstrctNm") => fits(field, 35),
        ("OrgId" | "PrvtId", "Othr") => field.all("Id").all(|it| fits(it, 35)),
        (_, name) if name.ends_with("Acct") => field.all("Id").next().is_some(),
        ("RfrdDocInf", "RltdDt") | ("Dtls", "Tp") => field.children.is_empty(),
        (_, "PrefrdMtd") => is_among(&field.text, "LETT MAIL PHON FAXX CELL"),
        (_, "InstrForCdtrAgt") => has_code("Cd", "CHQB HOLD PHOB TELB"),
        ("CdtrRefInf", "Tp") => has_code("CdOrPrtry/Cd", "RADM RPIN FXDR DISP PUOR SCOR"),
        ("RfrdDocInf", "Tp") => has_code("CdOrPrtry/Cd", DOCUMENT_CODES),
        _ => true,
    }
}

pub(super) fn newer_return(parent: &str, field: &mut Element) -> bool {
    let is_new = is_among(parent, "GrpHdr TxInf") && is_among(&field.name, "PmtTpInf SttlmTmReq");
    !is_new && newer(parent, field)
}

/// For the parties that an acmt.024 repeats.
pub(super) fn newer_check(parent: &str, field: &mut Element) -> bool {
    match field.name.as_str() {
        "PstlAdr" | "CtctDtls" | "LEI" | "BrnchId" => false,
        // The pattern of a BIC was narrower until 2014.
        "BICFI" | "AnyBIC" => field.text.bytes().enumerate().all(|(place, it)| match place {
            0..6 => it.is_ascii_uppercase(),
            6 => !matches!(it, b'0' | b'1'),
            7 => it != b'O',
            _ => true,
        }),
        _ => newer(parent, field),
    }
}

fn is_among(name: &str, names: &str) -> bool {
    names.split(' ').any(|it| it == name)
}

//! Workbooks are read as a person sees them.

use tributary_import::source::Form;

use crate::forms::zip;
use crate::{assert_refused, facts, read, read_as, with_map};

const HEADER: &str = "reference,payer,payee,amount_minor,currency,kind\n";

/// Each sheet is given as CSV without quotation marks. It may begin with its state and `!`, and a
/// row with its attributes and `>`. A number may have its format after `|`.
pub fn workbook(sheets: &[&str]) -> Vec<u8> {
    let relation = |id: &str, kind: &str, target: &str| {
        let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        format!(r#"<Relationship Id="{id}" Type="{kinds}/{kind}" Target="{target}"/>"#)
    };
    let (mut names, mut relations) = (String::new(), String::new());
    let (mut parts, mut formats) = (Vec::new(), vec!["General"]);
    for (number, text) in (1..).zip(sheets) {
        let (state, text) = text.split_once('!').unwrap_or(("visible", text));
        let part = format!("worksheets/sheet{number}.xml");
        let rows = rows(text, &mut formats);
        parts.push((
            format!("xl/{part}"),
            format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"),
        ));
        names += &format!(r#"<sheet name="Sheet{number}" state="{state}" r:id="r{number}"/>"#);
        relations += &relation(&format!("r{number}"), "worksheet", &part);
    }
    let (codes, styles): (String, String) = (164..)
        .zip(formats)
        .map(|(id, code)| {
            (
                format!("<numFmt numFmtId='{id}' formatCode='{code}'/>"),
                format!("<xf numFmtId='{id}'/>"),
            )
        })
        .unzip();
    let root = relation("r1", "officeDocument", "xl/workbook.xml");
    parts.extend(
        [
            ("_rels/.rels", format!("<Relationships>{root}</Relationships>")),
            ("xl/_rels/workbook.xml.rels", format!("<Relationships>{relations}</Relationships>")),
            ("xl/workbook.xml", format!("<workbook><sheets>{names}</sheets></workbook>")),
            (
                "xl/styles.xml",
                format!(
                    "<styleSheet><numFmts>{codes}</numFmts><cellXfs>{styles}</cellXfs></styleSheet>"
                ),
            ),
        ]
        .map(|(name, text)| (name.to_owned(), text)),
    );
    zip(&parts.iter().map(|(name, text)| (&**name, text.as_bytes())).collect::<Vec<_>>())
}

fn rows<'a>(text: &'a str, formats: &mut Vec<&'a str>) -> String {
    let mut rows = String::new();
    for (row, line) in (1..).zip(text.lines()) {
        let (attributes, line) = line.split_once('>').unwrap_or(("", line));
        let cell = |(column, text): (char, &'a str)| {
            let (text, format) = text.split_once('|').map_or((text, None), |it| (it.0, Some(it.1)));
            formats.extend(format);
            let style = format.map_or(0, |_| formats.len() - 1);
            match text.parse::<f64>() {
                Ok(_) => format!(r#"<c r="{column}{row}" s="{style}"><v>{text}</v></c>"#),
                Err(_) => {
                    format!(r#"<c r="{column}{row}" t="inlineStr"><is><t>{text}</t></is></c>"#)
                }
            }
        };
        let cells: String = ('A'..).zip(line.split(',')).map(cell).collect();
        rows += &format!(r#"<row r="{row}" {attributes}>{cells}</row>"#);
    }
    rows
}

#[test]
fn a_hidden_sheet_is_read_only_by_its_name() {
    for state in ["hidden", "veryHidden"] {
        let draft = format!("{state}!{HEADER}draft,c,m,999,GBP,payment");
        let both = workbook(&[&draft, &format!("{HEADER}a,c,m,5,GBP,payment")]);
        assert_eq!(facts(&read(&both).unwrap()), ["a c>m 5"]);
        let form = Form { sheet: Some("Sheet1".to_owned()), ..Form::default() };
        assert_eq!(facts(&read_as(&both, &form).unwrap()), ["draft c>m 999"]);
        let wrong = workbook(&[&HEADER.replace("payee", "shop"), &draft]);
        assert_refused(read(&wrong), "line 1: column payee is missing");
        assert_refused(read(&wrong), "A hidden sheet is read only with --sheet: \"Sheet2\"");
    }
}

#[test]
fn hidden_rows_are_paid_and_named() {
    let rows = "hidden='0'>a,c,m,1,GBP,payment\nhidden='1'>b,c,m,2,GBP,payment\nhidden='1'>\n\
                hidden='true'>c,c,m,3,GBP,payment\nht='0'>d,c,m,4,GBP,payment";
    let rows = read(workbook(&["hidden='1'>Notes", &format!("{HEADER}{rows}")])).unwrap();
    assert_eq!(rows.rows.len(), 4);
    assert_eq!(rows.notes.last().unwrap(), "3 hidden rows are paid like any other: lines 3, 5, 6.");
}

#[test]
fn references_and_names_count_as_shown_and_amounts_by_their_value() {
    let rows =
        "42|000000,7|000,m,100|00000,GBP,payment\n42|\"INV-\"0000,7,m,1250|0.00\" p\",GBP,payment";
    let rows = read(workbook(&[&format!("{HEADER}{rows}")])).unwrap();
    assert_eq!(facts(&rows), ["000042 007>m 100", "INV-0042 7>m 1250"]);

    let header = HEADER.replace("amount_minor", "amount");
    let file = |row: &str| {
        read_as(workbook(&[&format!("{header}a,c,m,{row},payment")]), &with_map("decimal"))
    };
    assert_eq!(facts(&file("1.234,KWD").unwrap()), ["a c>m 1234"]);
    assert_eq!(facts(&file("2|0.000,KWD").unwrap()), ["a c>m 2000"]);
    assert_eq!(facts(&file("1.25|0.000,GBP").unwrap()), ["a c>m 125"]);
    assert!(file("1.234|0.00,GBP").unwrap().bad[0].reason.contains("more than the 2 decimals"));
}

#[test]
fn dates_and_times_are_read_from_one_cell_or_two() {
    let map = "reference = '{day} {time}'\ncustomer = 'c'\nmerchant = 'm'\namount = '{sum}'\n\
               currency = 'GBP'\ntime = '{day} {time}'";
    let file = "day,time,sum\n44621|dd/mm/yyyy,0.62499999999|h:mm AM/PM,1\n\
                44621|d-mmm-yy,44621.5|hh:mm,2\n44621|yyyy-mm-dd,0|[h]:mm:ss,3";
    let facts = facts(&read_as(workbook(&[file]), &with_map(map)).unwrap());
    let times = ["00:00:00 c>m 300", "12:00:00 c>m 200", "15:00:00 c>m 100"];
    assert_eq!(facts, times.map(|it| format!("2022-03-01 {it}")));
    let (file, map) = (workbook(&["day,sum\n44621.5|mm:ss.0,1"]), map.replace(" {time}", ""));
    assert_eq!(
        crate::facts(&read_as(file, &with_map(&map)).unwrap()),
        ["2022-03-01 12:00:00 c>m 100"]
    );
}

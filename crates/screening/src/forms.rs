//! Where each published form of a list has its fields.
//!
//! Elements, attributes and columns are named by their letters and digits, in lower case.
//! - A *path* such as `a/*/b|c` gives the nodes of all its alternatives. `""` is the node itself.
//! - A *text* such as `a|b+c` is the first alternative that is filled. `+` joins with a blank.
//! - A *test* such as `a=x|a=y` holds if any alternative does.
//!
//! A change of what is read changes fingerprints, which brings dismissed hits back.

/// Who publishes a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Source {
    Ofac,
    Un,
    Eu,
    Uk,
}

impl Source {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ofac => "OFAC",
            Self::Un => "UN",
            Self::Eu => "EU",
            Self::Uk => "UK",
        }
    }
}

pub(crate) struct Form {
    pub source: Source,
    pub root: &'static str,
    /// The path from the root.
    pub records: &'static str,
    /// The titles that a header needs, with blanks between them.
    pub columns: &'static str,
    /// A path from the root that only a file of changes has.
    pub changes: &'static str,
    /// A path from the root, or from the first row.
    pub date: &'static str,
    pub id: &'static str,
    /// If it is empty, the record's own name tells the kind.
    pub kind: &'static str,
    /// A path and a text. `path:text` gives the text of each node of that further path.
    pub names: &'static [(&'static str, &'static str)],
    /// This and `weak` test the node of a name.
    pub main: &'static str,
    pub weak: &'static str,
    pub programs: &'static str,
    /// A label, a path and a text.
    pub remarks: &'static [(&'static str, &'static str, &'static str)],
}

const BLANK: Form = Form {
    source: Source::Ofac,
    root: "",
    records: "",
    columns: "",
    changes: "",
    date: "",
    id: "",
    kind: "",
    names: &[],
    main: "",
    weak: "",
    programs: "",
    remarks: &[],
};
const UK_NAME: &str = "name1+name2+name3+name4+name5+name6";

pub(crate) const FORMS: &[Form] = &[
    // OFAC's `sdn.xml` and `consolidated.xml`.
    Form {
        source: Source::Ofac,
        root: "sdnlist",
        records: "sdnentry",
        date: "publshinformation/publishdate",
        id: "uid",
        kind: "sdntype",
        names: &[("", "firstname+lastname"), ("akalist/aka", "firstname+lastname")],
        weak: "category=weak",
        programs: "programlist/program",
        remarks: &[
            ("DOB", "dateofbirthlist/*", "dateofbirth"),
            ("POB", "placeofbirthlist/*", "placeofbirth"),
            ("nationality", "nationalitylist/*|citizenshiplist/*", "country"),
            ("", "idlist/id", "idtype+idnumber"),
            ("", "", "remarks"),
        ],
        ..BLANK
    },
    // OFAC's enhanced XML.
    Form {
        source: Source::Ofac,
        root: "sanctionsdata",
        records: "entities/entity",
        changes: "publicationinfo/datepublished|entities/entity/action",
        date: "publicationinfo/dataasof",
        id: "id",
        kind: "generalinfo/entitytype",
        names: &[("names/name", "translations/*:formattedfullname")],
        main: "isprimary=true",
        weak: "islowquality=true",
        programs: "sanctionsprograms/*",
        remarks: &[
            ("", "features/*", "type+value"),
            ("", "identitydocuments/*", "type+documentnumber"),
            ("", "", "generalinfo/remarks"),
        ],
        ..BLANK
    },
    // OFAC's advanced XML.
    Form {
        source: Source::Ofac,
        root: "sanctions",
        records: "distinctparties/distinctparty|sanctionsentries/sanctionsentry",
        date: "dateofissue/year|dateofissue/month|dateofissue/day",
        id: "profile/id|profileid",
        kind: "profile/partysubtypeid",
        names: &[("profile/identity/alias", "documentedname:*/namepartvalue")],
        main: "primary=true",
        weak: "lowquality=true",
        programs: "sanctionsmeasure/comment",
        remarks: &[
            ("date", "profile/feature/*/dateperiod", "start/from/*+end/to/*"),
            ("", "profile/feature/*", "versiondetail"),
            ("", "", "comment"),
        ],
        ..BLANK
    },
    // The UN's consolidated list.
    Form {
        source: Source::Un,
        root: "consolidatedlist",
        records: "individuals/individual|entities/entity",
        date: "dategenerated",
        id: "dataid",
        names: &[
            ("", "firstname+secondname+thirdname+fourthname"),
            ("", "nameoriginalscript"),
            ("individualalias|entityalias", "aliasname"),
        ],
        weak: "quality=low",
        programs: "unlisttype",
        remarks: &[
            ("reference", "", "referencenumber"),
            ("DOB", "individualdateofbirth", "date|year|fromyear+toyear"),
            ("POB", "individualplaceofbirth", "city+country"),
            ("nationality", "nationality/value", ""),
            ("", "individualdocument", "typeofdocument+number"),
            ("", "", "comments1"),
        ],
        ..BLANK
    },
    // The EU's XML.
    Form {
        source: Source::Eu,
        root: "export",
        records: "sanctionentity",
        date: "generationdate",
        id: "logicalid",
        kind: "subjecttype/code",
        names: &[("namealias", "wholename|firstname+middlename+lastname")],
        weak: "strong=false",
        programs: "regulation/programme",
        remarks: &[
            ("reference", "", "eureferencenumber"),
            ("DOB", "birthdate", "birthdate|year"),
            ("nationality", "citizenship", "countryiso2code"),
            ("ID", "identification", "number"),
            ("", "remark", ""),
        ],
        ..BLANK
    },
    // The EU's earlier XML.
    Form {
        source: Source::Eu,
        root: "whole",
        records: "entity",
        date: "date",
        id: "id",
        kind: "type",
        names: &[("name", "wholename|firstname+middlename+lastname")],
        programs: "programme",
        remarks: &[
            ("DOB", "birth", "date"),
            ("nationality", "citizen", "country"),
            ("ID", "passport", "number"),
            ("", "", "remark"),
        ],
        ..BLANK
    },
    // The EU's CSV, versions 1.1 and 1.0.
    Form {
        source: Source::Eu,
        columns: "entitylogicalid namealiaswholename|naalwholename",
        date: "filegenerationdate|datefile",
        id: "entitylogicalid",
        kind: "entitysubjecttype|subjecttype|entitysubjecttypeclassificationcode",
        names: &[(
            "",
            "namealiaswholename|\
                 naalwholename|\
                 namealiasfirstname+namealiasmiddlename+namealiaslastname|\
                 naalfirstname+naalmiddlename+naallastname",
        )],
        programs: "entityregulationprogramme|programme",
        remarks: &[
            ("reference", "", "entityeureferencenumber|eurefnum"),
            ("DOB", "", "birthdatebirthdate|birthdateyear|birtdate"),
            ("nationality", "", "citizenshipcountryiso2code|citicountry"),
            ("ID", "", "identificationnumber|idennumber"),
            ("", "", "entityremark"),
        ],
        ..BLANK
    },
    // The UK Sanctions List as XML.
    Form {
        source: Source::Uk,
        root: "designations",
        records: "designation",
        date: "dategenerated",
        id: "uniqueid",
        kind: "individualentityship|designationtype",
        names: &[("names/name", UK_NAME), ("nonlatinnames/*", "namenonlatinscript")],
        main: "nametype=primaryname",
        weak: "aliasstrength=lowqualityaka",
        programs: "regimename",
        remarks: &[
            ("DOB", "*/*/dobs/dob", ""),
            ("nationality", "*/*/nationalities/*", ""),
            ("ID", "*/*/passportdetails/*/passportnumber|*/*/imonumbers/*", ""),
            ("", "", "sanctionsimposed"),
            ("", "", "otherinformation"),
        ],
        ..BLANK
    },
    // The UK Sanctions List as CSV.
    Form {
        source: Source::Uk,
        columns: "uniqueid name6 name1",
        id: "uniqueid",
        kind: "individualentityship|designationtype",
        names: &[("", UK_NAME), ("", "namenonlatinscript")],
        main: "nametype=primaryname",
        weak: "aliasstrength=lowqualityaka",
        programs: "regimename",
        remarks: &[
            ("DOB", "", "dob"),
            ("nationality", "", "nationalityies"),
            ("ID", "", "passportnumber|imonumber"),
            ("", "", "sanctionsimposed"),
            ("", "", "otherinformation"),
        ],
        ..BLANK
    },
    // OFSI's consolidated list, as XML and CSV.
    Form {
        source: Source::Uk,
        root: "arrayoffinancialsanctionstarget|arrayofconsolidatedlist",
        records: "financialsanctionstarget|consolidatedlist",
        columns: "groupid name6 name1",
        id: "groupid",
        kind: "grouptype|grouptypedescription",
        names: &[("", UK_NAME), ("", "namenonlatinscript")],
        main: "aliastype=primaryname|aliastype=primealias",
        weak: "aliasquality=low|aliasquality=lowquality",
        programs: "regime|regimename",
        remarks: &[
            ("DOB", "", "dob|individualdateofbirth|dateofbirth"),
            ("nationality", "", "nationality|individualnationality"),
            ("ID", "", "passportnumber|individualpassportnumber|passportdetails"),
            ("", "", "otherinformation"),
        ],
        ..BLANK
    },
];

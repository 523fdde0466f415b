//! Forms of address, degrees, ranks and offices. Many are names too, so a name is read with and
//! without them.

use std::collections::HashSet;
use std::sync::LazyLock;

use any_ascii::any_ascii;

use crate::arabic;

const TITLES: &str = "\
    mister master madam mx dame lord lady hon honourable honorable right rt his her he excellency \
    highness hh hrh prince princess king count baron doctor professor engineer eng engr adv esq phd \
    md mba rev reverend father pastor bishop rabbi imam chief judge minister senator ambassador \
    general gen colonel col major maj captain capt lieutenant lt brigadier brig admiral commander \
    cdr sergeant sgt herr herrn frau fräulein fraeulein hr fr frl doktor dipl ing mag med jur graf \
    freiherr monsieur madame mademoiselle mme mlle maître me docteur professeur señor señora \
    señorita sra srta don doña doctora dra lic licenciado licenciada ingeniero profesor senhor \
    senhora dom doutor doutora engenheiro signor signore signora signorina sig ra ssa dott dottor \
    dottore dottoressa avv avvocato ingegnere heer meneer mijnheer mevrouw dhr mevr mw drs ir fru \
    frøken herra rouva neiti härra proua ponas ponia kungs kundze pan pani slečna mgr inż úr \
    asszony domnul domnule doamna dl dna gospodin gospođa gospodja gospod gospa zoti zonja \
    госпожа товарищ гражданин гражданка полковник κύριος κυρία bay bayan bey hanım sayın efendi \
    sayyid sayyida sayed syed seyed sidi sheikha sheik cheikh hajj hadj haj hajja hajjah alhaji \
    alhaja ustad ustadh ustaz emir agha aghaye khanom ayatollah hojatoleslam maulana mawlawi mufti \
    qari sardar janab sahib begum shri sri shree shrimati smt kumari pandit thiru bapak pak ibu \
    tuan puan encik cik nyonya dato datuk datin tan seri tun ginoo ginang khun nai nang ông bà daw \
    san sama sensei ssi xiansheng nushi bwana bibi mzee mallam ato woizero \
    السيد السيدة الآنسة الشيخ الشيخة الحاج حاجي الدكتور الدكتورة دکتر الأستاذ المهندس اللواء \
    العميد العقيد الأستاذة المهندسة جناب سرکار آقای خانم ملا مولوی";

/// `word` is in small ASCII letters.
pub(crate) fn is_title(word: &str) -> bool {
    static ALL: LazyLock<HashSet<String>> = LazyLock::new(|| {
        let plain = |title: &str| match title.starts_with(arabic::is_letter) {
            true => arabic::ascii(&arabic::letters(title), ""),
            false => any_ascii(title),
        };
        TITLES.split(' ').map(plain).collect()
    });
    ALL.contains(word)
}

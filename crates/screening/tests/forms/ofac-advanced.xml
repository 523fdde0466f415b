<Sanctions><DateOfIssue><Year>2026</Year><Month>9</Month><Day>7</Day></DateOfIssue>
<DistinctParties><DistinctParty><Profile ID="7007" PartySubTypeID="4"><Identity><Alias Primary="true">
<DocumentedName><DocumentedNamePart><NamePartValue>Igor Vorontal</NamePartValue></DocumentedNamePart></DocumentedName>
<DocumentedName><DocumentedNamePart><NamePartValue>Bo Lind</NamePartValue></DocumentedNamePart></DocumentedName></Alias></Identity>
<Feature><FeatureVersion><DatePeriod><Start><From><Year>1960</Year></From></Start></DatePeriod></FeatureVersion></Feature></Profile></DistinctParty></DistinctParties>
<SanctionsEntries><SanctionsEntry ProfileID="7007"><SanctionsMeasure><Comment>TEST</Comment></SanctionsMeasure></SanctionsEntry></SanctionsEntries></Sanctions>

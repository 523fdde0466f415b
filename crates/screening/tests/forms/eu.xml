<export generationDate="2026-09-07T15:29:22+02:00"><sanctionEntity logicalId="7007"><regulation programme="TEST"/><subjectType code="person"/>
<nameAlias wholeName="Igor Vorontal"/><nameAlias wholeName="" firstName="Bo" lastName="Lind"/><birthdate year="1960"/></sanctionEntity></export>
